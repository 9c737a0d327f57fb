package lease

import "testing"

// Schedules that broke earlier designs.

func TestSchedule_H12_BoundedIntentsCloseTheNextEpoch(t *testing.T) { script(t) }
func TestSchedule_H13_TokensAfterARestart(t *testing.T)             { script(t) }
func TestSchedule_H14_TagBumpedDuringTheLoad(t *testing.T)          { script(t) }
func TestSchedule_H14_TagForgottenDuringTheLoad(t *testing.T)       { script(t) }
func TestSchedule_H16_PlainStoreOutlivesTheFence(t *testing.T)      { script(t) }
func TestSchedule_H16_PlainStoreUnderAnIntent(t *testing.T)         { script(t) }
func TestSchedule_H17_DoubtsOfATagMerge(t *testing.T)               { script(t) }
func TestSchedule_H17_FillUnderATagIntent(t *testing.T)             { script(t) }
func TestSchedule_H17_ReadBeforeTheFence(t *testing.T)              { script(t) }
func TestSchedule_H17_ShardMovesUnderATagIntent(t *testing.T)       { script(t) }
func TestSchedule_H17_WriterDiesUnderATagIntent(t *testing.T)       { script(t) }
func TestSchedule_H19_FailoverLosesCommits(t *testing.T)            { script(t) }
func TestSchedule_H20_FailoverLosesAFence(t *testing.T)             { script(t) }
func TestSchedule_H20_LostFenceIsReportedLate(t *testing.T)         { script(t) }
func TestSchedule_H1_ParkedReaderAndIntent(t *testing.T)            { script(t) }
func TestSchedule_H2_FenceOfAnEarlierEpoch(t *testing.T)            { script(t) }
func TestSchedule_H2_OldFenceAndNewDoubt(t *testing.T)              { script(t) }
func TestSchedule_H3_DoubtLeaseNeedsItsOwnFence(t *testing.T)       { script(t) }
func TestSchedule_H4_DoubtOutlivesTwoRestarts(t *testing.T)         { script(t) }
func TestSchedule_H4_RaisedEpochKeepsDoubtAndNote(t *testing.T)     { script(t) }
func TestSchedule_H6_CheckedBeforeTheRestart(t *testing.T)          { script(t) }
func TestSchedule_R11_NonceWithOtherFlags(t *testing.T)             { script(t) }
func TestSchedule_R12_FenceOfAFormerCluster(t *testing.T)           { script(t) }
func TestSchedule_R13_FlushKeepsDoubt(t *testing.T)                 { script(t) }
func TestSchedule_R14_BoundedIntentExpires(t *testing.T)            { script(t) }
func TestSchedule_R17_RejectedIntentChangesNothing(t *testing.T)    { script(t) }
func TestSchedule_R18_StaleOnlyOnRequest(t *testing.T)              { script(t) }
func TestSchedule_R1_FenceAndBoundedIntents(t *testing.T)           { script(t) }
func TestSchedule_R9_ChosenVersion(t *testing.T)                    { script(t) }
func TestSchedule_U10_FillTwice(t *testing.T)                       { script(t) }
func TestSchedule_U10_StaleCopyAndWriters(t *testing.T)             { script(t) }
func TestSchedule_U11_DoubtAndIntent(t *testing.T)                  { script(t) }
func TestSchedule_U14_WriterDiesBeforeItInvalidates(t *testing.T)   { script(t) }
func TestSchedule_U13_WaitingForTheOwnFill(t *testing.T)            { script(t) }
func TestSchedule_U1_NonceOfAnOpenIntent(t *testing.T)              { script(t) }
func TestSchedule_U2_UnknownOutcomeIsNotEnded(t *testing.T)         { script(t) }
func TestSchedule_U3_RolledBack(t *testing.T)                       { script(t) }
func TestSchedule_U4_LateEndRemovesItsOwnDoubt(t *testing.T)        { script(t) }
func TestSchedule_U9_VersionsAreTokens(t *testing.T)                { script(t) }

func TestSchedule_U3_RollbackBesideACommit(t *testing.T) { script(t) }
