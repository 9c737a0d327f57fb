package durable

import (
	"github.com/leasecache/leasecache/internal/storage/diskbudget"
	"github.com/leasecache/leasecache/internal/test/mutants/mutant"
	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/shard"
)

// The mutants of this package; `make mutants` runs them.
func _(d *Store, s *Shard, f *feed, p *part, r shard.Role, next *shard.Declaration, epoch shard.Epoch,
	n, offset, period uint64, i, old int, b []byte, rec record, end, from, to int64, w *journalWriter, it *lease.Item, before lease.Item,
	budget diskbudget.Budget,
) {
	mutant.New("D1: values stay under another id").In((*Shard).relabel).Always(s.id == n)
	mutant.New("D1: a lagging state drops newer values").In((*Store).Assume).Never(s.id > r.Index)
	mutant.New("D2: a miss does not wait").In((*Shard).lastChange).Replace(s.lastDeletion, uint64(0))
	mutant.New("D2: held replies outlive the tenure").In((*Shard).resign).Never(s.safe() < s.changes)
	mutant.New("D2: a confirmation covers later changes").In((*part).confirm).Replace(uint64(p.keys), uint64(len(p.changed)))
	mutant.New("D2: a change joins one that is under way").In((*part).appendSection).Never(!p.fills)
	mutant.New("D2: a head goes with older bytes").In((*part).needsOnlyHead).Always(rec.written() <= p.confirmed)
	mutant.New("D3: a fill ends with its first batch").In((*part).confirm).Never(p.keys < len(p.rest))
	mutant.New("D3: a fill lacks the last changes").In((*feed).filled).Always(f.confirmed >= f.complete)
	mutant.New("D4: a former owner's batch is taken").In((*Shard).receive).Never(epoch <= s.epoch)
	mutant.New("D4: a former replica's batch is taken").In((*Shard).receive).Never(n < s.id)
	mutant.New("D4: a former declaration's batch is taken").In((*Shard).receive).Never(n != s.declared.Changes)
	mutant.New("D4: another session's batch is taken").In((*Store).receive).Never(little.Uint64(b) != d.session.Load())
	mutant.New("D4: a skipped removal keeps its values").In((*Shard).declare).Always(next.Since[i] == s.declared.Since[old])
	mutant.New("D6: a replaced value counts as new").In((*Shard).Put).Skip(keepCreation)
	mutant.New("D5: an expiry is not sent").In((*Shard).find).Skip(s.expire)
	mutant.New("D10: a reply waits for no sync").In((*Shard).safe).Never(n != 0)
	mutant.New("D10: a backup confirms before its sync").In((*Shard).receive).Skip(s.awaitSync)
	mutant.New("D10: a delete waits for no sync").In((*Shard).Delete).Skip(s.awaitSync)
	mutant.New("D10: a touch waits for no sync").In((*Shard).Update).Skip(s.awaitSync)
	mutant.New("D10: a read that shortens a life waits for nothing").In((*Shard).AdmitSlide).Always(end >= rec.end()-slideJitter)
	mutant.New("D10: a move leaves an extension behind").In((*Store).Settled).Skip(s.passSlidesOn)
	mutant.New("D11: a new owner shows what it has inherited").In((*Store).Assume).Skip(s.beginTenure)
	mutant.New("D12: the journal keeps the values of a former id").In((*journalWriter).add).Never(s.rewrites && s.hasRows)
	mutant.New("D12: the journal keeps a deleted value").In((*journalWriter).addKey).Skip(w.disk.Delete)
	mutant.New("D14: a shorter life is not written").In(isSmallExtension).Never(to < from)
	mutant.New("D14: small extensions add up").In(isSmallExtension).Always((uint64(from)+offset)/period == (uint64(to)+offset)/period)
	mutant.New("D14: the end of a lock lags").In((*Shard).changeHead).Always(rec.isLarge())
	mutant.New("D14: a new version is not written").In((*Shard).changeHead).Always(it.Version == before.Version)
	mutant.New("D16: writes between two measurements are unlimited").In((*Shard).write).Skip(s.store.volume.accept)
	mutant.New("D16: commits use the space of a running compaction").In((*journalWriter).measure).Always(!budget.Overdrawn())
	mutant.New("D16: an emptied node forgets its share").In((*Shard).relabel).Skip(s.store.volume.rememberShare)
}
