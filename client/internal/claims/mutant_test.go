package claims

import (
	"time"

	"github.com/leasecache/leasecache/client/internal/conn"
	"github.com/leasecache/leasecache/internal/test/mutants/mutant"
)

// The mutants of this package; `make mutants` runs them.
func _(c *Claim, h *Holder, a, end, now Instant, rep *conn.Reply, sent time.Time) {
	mutant.New("K9: a hit ignores the wall clock").In(Instant.before).Always(a.wall < end.wall)
	mutant.New("K9: a hit ignores the monotonic clock").In(Instant.before).Always(a.mono < end.mono)
	mutant.New("K9: a lease counts from its reply").In((*Holder).publish).Replace(sent.Add(rep.Length), time.Now().Add(rep.Length))
	mutant.New("Q29: a hit needs no lease").In((*Claim).Holds).Always(c.holder.leased(now))
	mutant.New("Q29: a copy never expires").In((*Claim).Lost).Always(now.before(c.end))
	mutant.New("Q29: a copy outlives its notice").In((*Claim).recalled).Never(c.slot.Load() > c.since)
	mutant.New("Q29: a copy outlives a restart").In((*Holder).publish).Never(rep.X)
	mutant.New("Q29: a copy outlives a write without the cache").In((*Claim).recalled).Never(h.set.voided.Load() > c.since)
	mutant.New("Q29: a claim dates from its reply").In(Claim.Granted).Before(c.end, func() { c.since = c.holder.last.Load().number })
}
