package consensus

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/shard"
	"github.com/leasecache/leasecache/shard/control"
)

// 1 A node starts with a damaged journal. 2 Its State does not show its former session yet, or still shows it. 3 It begins an empty
// journal under the same id, and claims that session with it.
func TestSchedule_D15_AJournalIsWithheldWhileAnythingNamesIt(t *testing.T) {
	const journal = 7
	former := map[shard.Session]control.Session{5: {Node: "a", Life: 1, Count: journal<<32 + 1}}
	offline := func(node string, id control.JournalID) map[shard.ID][]control.Copy {
		return map[shard.ID][]control.Copy{0: {{Values: 3, Node: node, Journal: id}}}
	}
	for name, c := range map[string]struct {
		st   control.State
		want withholding
	}{
		"the log is not applied yet":       {control.State{Index: 99, Term: 4}, awaitsSessionEnd},
		"the former session is there":      {control.State{Index: 100, Term: 4, Sessions: former}, awaitsSessionEnd},
		"its shards are offline":           {control.State{Index: 100, Term: 4, Offline: offline("a", journal)}, awaitsOtherCopy},
		"it has expired":                   {control.State{Index: 100, Term: 4}, notWithheld},
		"a new leader has a shorter log":   {control.State{Index: 90, Term: 5}, notWithheld},
		"a shard waits for another node":   {control.State{Index: 100, Term: 4, Offline: offline("b", journal)}, notWithheld},
		"a shard waits for an earlier one": {control.State{Index: 100, Term: 4, Offline: offline("a", journal+1)}, notWithheld},
	} {
		n := &Node{id: identity{Node: "a"}, life: 2, recovery: RecoveredJournal{State: JournalDamaged, Journal: Journal{ID: journal}}}
		a := &agent{n: n, withheld: withheldJournal{phase: awaitsSessionEnd, index: 100, term: 4}}
		c.st.Shards = make([]control.Shard, 1)
		require.Equal(t, c.want, a.nextWithholding(&c.st), name)
	}
}
