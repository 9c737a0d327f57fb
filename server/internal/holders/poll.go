package holders

import (
	"errors"
	"slices"
	"time"

	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/shard"
)

const (
	// shortLease is for a holder with too much debt. Its readers then share renewals, which still costs less than reads.
	shortLease = 2 * time.Millisecond
	shortWait  = shortLease + shortLease/5
	// listeningLease is for such a holder if it waits for notices meanwhile, so that most writers need not outwait the lease.
	// The others wait for less than the grace.
	listeningLease = 8 * time.Millisecond
	listeningWait  = listeningLease + listeningLease/5
)

// ErrPosition rejects the acknowledgement of a notice that does not exist.
var ErrPosition = errors.New("this holder has no notice at that position")

// Request acknowledges the notices up to a position, and asks for the next ones.
type Request struct {
	Identity // an unknown one becomes a new holder
	Client
	Position   uint64
	Park       time.Duration // how long to wait for a notice
	WantsLease bool
	Users      any // a change recalls all copies, because their rights may have changed

	// Vouch reports whether the node may grant a lease now, and returns the prefixes whose proofs would end first. It is
	// called under the table's lock.
	Vouch func() (ok bool, unproven []string)
	// Reply is called once, without a lock.
	Reply func(*protocol.Notices)
}

type poll struct {
	Request
	arrived time.Duration
	timer   *time.Timer // nil unless it has waited
}

// Poll replies as soon as there is a notice, or after Request.Park. After an error there is no reply.
func (t *Table) Poll(r Request) (err error) {
	t.mu.Lock()
	defer t.unlock()
	now := t.config.Clock()
	h := t.find(r.Identity)
	if h == nil {
		h, err = t.admit(r.User, now)
		if err != nil {
			return err
		}
		h.users = r.Users
		r.Position = 0
	}
	if r.Position > h.end {
		return ErrPosition
	}
	if r.Position > h.acknowledged {
		h.debt.trip = min(h.debt.trip, now-h.answered)
	}
	h.acknowledge(r.Position)
	t.endWaits(h)
	if h.users != r.Users {
		h.users = r.Users
		h.restart()
	}
	t.answer(h) // a request of a lost connection may still be parked
	h.Client = r.Client
	h.asked = now
	h.parked = &poll{Request: r, arrived: now}
	if r.Position < h.end || r.Park == 0 {
		t.answer(h)
	} else {
		t.answerLater(h, h.parked)
	}
	return nil
}

// Parked requests end together at a tick, because waking threads costs more than a reply. An early reply is always allowed.
const parkTick = 6 * time.Millisecond

func (t *Table) answerLater(h *holder, p *poll) {
	wait := min(p.Park, shard.NearWait)
	if wait >= 2*parkTick {
		wait = (p.arrived + wait).Truncate(parkTick) - p.arrived
	}
	p.timer = time.AfterFunc(wait, func() {
		t.mu.Lock()
		defer t.unlock()
		if h.parked == p {
			t.answer(h)
		}
	})
}

// answer ends a holder's request, if it has one. The lease and the notices are from one moment.
func (t *Table) answer(h *holder) {
	p := h.parked
	if p == nil {
		return
	}
	h.parked = nil
	h.answered = t.config.Clock()
	if p.timer != nil {
		p.timer.Stop()
	}
	n := &protocol.Notices{Holder: h.ID}
	if p.WantsLease && t.find(h.Identity) == h {
		t.grantLease(h, p, n)
	}
	n.Position = h.end
	n.All = p.Position < max(h.restarted, h.acknowledged)
	if !n.All {
		n.Hashes = h.hashes
	}
	t.due = append(t.due, func() { p.Reply(n) })
}

// grantLease adds the time that the request has spent here, less the drift, because the holder counts from its sending.
// The clock is read before Vouch, so that a pause cannot stretch the lease beyond the session.
func (t *Table) grantLease(h *holder, p *poll, n *protocol.Notices) {
	now := t.config.Clock()
	ok, unproven := p.Vouch()
	if !ok {
		return
	}
	if slices.ContainsFunc(unproven, h.scope.mayHave) {
		h.restart()
	}
	length, wait := shard.NearLength, shard.NearWait
	n.Short = h.debt.at(now) > maxDebt
	switch {
	case n.Short && p.Park > 0 && p.Park <= listeningLease:
		length, wait = listeningLease, listeningWait
	case n.Short:
		length, wait = shortLease, shortWait
	}
	spent := now - p.arrived
	n.Lease = (length + spent*4/5).Truncate(time.Millisecond)
	h.leaseEnd = max(h.leaseEnd, now+wait)
}

// deliverWithin is how long a notice waits for Deliver.
const deliverWithin = time.Millisecond

// Deliver sends the new notices. A writer calls it after a batch of changes, so that one round trip recalls all of them.
func (t *Table) Deliver() {
	t.mu.Lock()
	defer t.unlock()
	for _, h := range t.notified {
		h.notified = false
		if h.acknowledged < h.end {
			t.answer(h)
		}
	}
	t.notified = nil
	t.delivery.Stop()
}

func (t *Table) deliverSoon(h *holder) {
	if h.notified || h.parked == nil {
		return
	}
	if len(t.notified) == 0 {
		t.delivery.Reset(deliverWithin)
	}
	h.notified = true
	t.notified = append(t.notified, h)
}
