package track

import (
	"encoding/hex"
	"hash"
	"slices"
	"time"

	"github.com/leasecache/leasecache/client/internal/deps"
	"github.com/leasecache/leasecache/internal/sqldeps"
	"github.com/leasecache/leasecache/internal/test/mutants/mutant"
)

// The mutants of this package; `make mutants` runs them.
func _(db *DB, l *Load, a *announcement, markers []deps.Part, i int, ran map[string]bool, hash hash.Hash, readings []time.Time, t time.Time, database, catalog, further, lineage, text string, result int64, d *derivation, replies []deps.Part, w *wait, p probed) {
	mutant.New("Q1: a value lacks its markers").In((*Load).add).Skip(func() { l.recorder.AddMarker(&markers[i]) }).
		Args("-test.run=Q1_")
	mutant.New("Q11: a value lacks the markers that a probe has found").In((*Load).probe).Replace(l.add(markers), l.add(markers[:0])).
		Args("-test.run=Q10_/installed")
	mutant.New("Q11: a probe's result outlives its markers").In(probed.key).Replace(p.parts, "").Args("-test.run=Q11_Probes")
	mutant.New("Q1: a value is cached without a query").In((*Load).noteStatements).Never(len(ran) == 0).
		Args("-test.run=Q3_")
	mutant.New("Q4: a replica is read").In(Pool.begin).Replace(sqldeps.Begin+further, "BEGIN"+further).
		Args("-test.run=Q4_")
	mutant.New("Q5: the announcement counts for any database").In((*DB).identify).Never(database != a.Database).
		Args("-test.run=Q5_")
	mutant.New("Q6: a derivation outlives its catalog").In(derivationKey).Replace(lineage+textDigest(text), textDigest(text)).
		Args("-test.run=Q6_Differential/installed")
	mutant.New("Q6: a statement is derived from a catalog that the follower has not seen").In((*DB).ask).Never(catalog != a.Schema).
		Args("-test.run=Q5_")
	mutant.New("Q9: any connection may run a derived statement").In((*Load).beginChecked).Never(result != sameTables).
		Args("-test.run=Q9_")
	mutant.New("Q9: the driver keeps a statement that it has prepared under another catalog").In((*Load).prepare).Replace(text+d.version(), text).
		Args("-test.run=Q9_")
	mutant.New("Q9: a statement has neither a transaction nor a guard").In((*Load).prepare).Replace(sqldeps.Guarded(text, d.guard), text).
		Args("-test.run=Q9_")
	mutant.New("Q15: the load of a refused statement is shared").In((*Load).Refuse).Skip(func() { l.scope.Unshare() }).
		Args("-test.run=Q15_")
	mutant.New("Q16: a pool takes hits before its database is known").In((*DB).Owns).Always(db.identity.Load() != nil).
		Args("-test.run=Q16_")
	mutant.New("Q39: a value does not name its session").In((*Load).depend).Skip(func() { l.recorder.AddSession(d.loader) }).
		Args("-test.run=Q39_")
	mutant.New("Q43: a value does not name its statements").In((*Load).noteStatements).
		Skip(func() { l.recorder.AddStatements(hex.EncodeToString(hash.Sum(nil)[:8])) }).Args("-test.run=Q43_")
	mutant.New("Q43: a load that ended at an empty result vouches for all values").In((*Load).noteStatements).Replace(ran[text], false).
		Args("-test.run=Q43_")
	mutant.New("Q44: only the present counts as a Unix time").In(appendUnixTimes).Never(isRoundlyAway(t)).Args("-test.run=Q44_")
	mutant.New("Q44: a value of today keeps its TTL").In((*Load).checkTimes).Skip(l.recorder.ExpireAt).Args("-test.run=Q44_")
	mutant.New("Q44: a value outlives the time in its statement").In((*Load).checkTimes).Always(len(readings) == 0).Args("-test.run=Q44_")
	mutant.New("Q7: Wait does not wait for the reply").In((*wait).probe).Always(slices.ContainsFunc(replies, w.isReply)).
		Args("-test.run=Q7_|Q9_Names")
}

func _(m *mailbox, value []byte) {
	mutant.New("Q32: any end of the parked read is a reply").In((*wait).tryMailbox).Always(string(value) == m.Nonce()).Args("-test.run=Q32_")
}
