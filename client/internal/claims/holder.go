package claims

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/client/internal/conn"
	"github.com/leasecache/leasecache/protocol"
)

const hashBytes = 8

// Holder has a client's lease from one node. It is safe for concurrent use.
type Holder struct {
	Pool *conn.Pool // of its own, so that no acknowledgement waits behind other requests

	set     *Set
	last    atomic.Pointer[reply]
	used    atomic.Bool   // since the last request
	failing atomic.Bool   // readers do not wait for a lease
	woken   chan struct{} // follows used
	demand  chan struct{} // a reader needs a reply
	asked   atomic.Bool   // its goroutine was started
}

// reply is published only after its notices were applied.
type reply struct {
	id, position uint64 // id is 0 unless the node knows this holder
	number       uint64
	restarted    uint64 // the number of the last reply that has recalled everything
	leaseEnd     Instant
	next         *nextReply
}

// NewHolder returns a holder, which does nothing before Start or Ask. It ends with its pool.
func (s *Set) NewHolder(pool *conn.Pool) *Holder {
	h := &Holder{Pool: pool, set: s, woken: make(chan struct{}, 1), demand: make(chan struct{}, 1)}
	h.last.Store(&reply{next: newNextReply()})
	return h
}

// Start asks the node for a lease, unless the holder is doing that.
func (h *Holder) Start() {
	if !h.asked.Load() && !h.asked.Swap(true) {
		h.set.Go(h.run)
	}
	h.noteUse()
}

// Ask prepares the read of a key with this shard.Hash, so that the client may keep a copy. It returns the argument for the flag h, or
// 0, and the claim that Claim.Granted completes.
func (h *Holder) Ask(hash uint64) (id uint64, c Claim) {
	h.Start()
	last := h.last.Load()
	if last.id == 0 {
		return 0, Claim{}
	}
	c = Claim{holder: h, since: last.number, slot: h.set.slotOf(hash)}
	if c.recalled() { // by another node, or by VoidAll. The next reply has a higher number
		h.demandLease()
		return 0, Claim{}
	}
	return last.id, c
}

// AwaitSeat waits until the node knows this holder, or has refused it, so that the next read can get a copy.
func (h *Holder) AwaitSeat(ctx context.Context) {
	if last := h.last.Load(); last.id == 0 && h.asked.Load() && !h.failing.Load() {
		select {
		case <-last.next.arrived:
		case <-ctx.Done():
		}
	}
}

func (h *Holder) leased(now Instant) bool {
	h.noteUse()
	return now.before(h.last.Load().leaseEnd)
}

func (h *Holder) noteUse() {
	if !h.used.Load() {
		h.used.Store(true)
		signal(h.woken)
	}
}

func (h *Holder) demandLease() {
	h.noteUse()
	signal(h.demand)
}

func signal(to chan<- struct{}) {
	select {
	case to <- struct{}{}:
	default:
	}
}

// send returns an empty reply after an error.
func (h *Holder) send(ctx context.Context, r *protocol.Request) (rep conn.Reply, sent time.Time) {
	const unlimited = 24 * time.Hour // a connection ends by itself if its node stalls
	on, err := h.Pool.Get(ctx, true)
	if err != nil {
		return rep, sent
	}
	r.Verb = protocol.VerbLN
	sent = time.Now()
	call := h.set.Wire.NewCall(1, sent, unlimited)
	call.Urgent = true
	if call.Add(r, processName()) != nil || on.Do(ctx, call, func() conn.Orphan { return nil }) != nil {
		return rep, sent
	}
	defer call.Release()
	return call.Replies[0], sent
}

// publish applies a reply to ln. Its lease counts from the request:
//
//	1 The reply is delayed. 2 The lease ends for the node, which acknowledges a write. 3 The reply arrives.
func (h *Holder) publish(rep *conn.Reply, sent time.Time) {
	last := h.last.Load()
	next := &reply{id: rep.Token, position: rep.Version, restarted: last.restarted, next: newNextReply()}
	next.number = h.set.recall(rep.Value)
	if rep.X || next.id != last.id {
		next.restarted = next.number
	}
	if rep.Length > 0 {
		next.leaseEnd = At(sent.Add(rep.Length))
	}
	h.last.Store(next)
	last.next.arrive()
}

// fail marks the holder as failing, after a request that has brought no notices. It keeps the claims, and lets the waiting readers go.
func (h *Holder) fail() {
	h.failing.Store(true)
	last := h.last.Load()
	same := *last
	same.next = newNextReply()
	h.last.Store(&same)
	last.next.arrive()
}
