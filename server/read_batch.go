package server

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/server/internal/stats"
	"github.com/leasecache/leasecache/server/reply"
	"github.com/leasecache/leasecache/shard"
)

// readBatch has the successive plain reads of a connection whose keys other nodes own.
//
// A call to another node costs far more than a lookup, and so does each place in the order of replies. So the executor goes on
// composing its own replies, and only notes a gap for each foreign key. The keys of one owner travel as one get, or as one run
// of mg. The last reply fills the gaps, and the client gets all of it through one slot:
//
//	text    VALUE a …  ▯  END  ▯  END  VALUE d …  ▯  END
//	calls              n2: get b e     n3: get c
//
// A batch is open until another request of the connection needs a slot, or until the connection's requests are executed. So
// it leaves before all later requests, and those that change one of its keys wait for it (outstanding).
//
// If gaps remain, because a call has failed or the values are large, a goroutine finishes the batch: see readStream. Plain reads
// can be repeated, so a reply for which there is no room is simply dropped.
//
// The memory is used again when the reply is complete and the slot has left its queue.
type readBatch struct {
	srv         *Server
	outstanding *outstanding
	lane        int
	hurried     bool // see outstanding.gaveUp
	timing      stats.Timing
	slot        reply.Slot
	refs        atomic.Int32

	text    []byte
	gaps    []gap
	calls   []*readCall
	pending atomic.Int32 // calls without a result
	out     []byte       // text with its gaps filled
}

// gap is the place of one key's reply.
type gap struct {
	at     int // in text
	verb   protocol.Verb
	quiet  bool // an mg whose miss has no reply
	filled bool
	ask    []byte // the key of a get, or the whole mg; in the request of its first call
	reply  []byte // in the reply of its last call
}

// An owner executes a call without giving other connections their turn, so a batch is limited.
const (
	maxGaps      = 256
	maxCallBytes = 16 << 10
)

var readBatches = sync.Pool{New: func() any { return new(readBatch) }}

// Release is called twice: as the last step of complete, and when the slot has left its queue.
func (b *readBatch) Release() {
	if b.refs.Add(-1) > 0 {
		return
	}
	clear(b.gaps)
	for _, c := range b.calls {
		c.reset()
	}
	*b = readBatch{text: reusable(b.text), out: reusable(b.out), gaps: b.gaps[:0], calls: b.calls[:0]}
	readBatches.Put(b)
}

// reusable empties a buffer, or drops a large one.
func reusable(b []byte) []byte {
	if cap(b) > reply.FullBatch {
		return nil
	}
	return b[:0]
}

// readElsewhere leaves a gap for a key of a plain read if the map gives it to another node.
func (e *executor) readElsewhere(req *protocol.Request, key []byte) bool {
	hash := shard.Hash(key)
	node := e.routes.Other(hash)
	if node != nil {
		e.leaveGap(req, key, hash, node.ID)
	}
	return node != nil
}

// readLater leaves a gap for a key of a plain read that this node has rejected, if some node may serve it soon.
func (e *executor) readLater(req *protocol.Request, key []byte, err error) bool {
	later := e.peerResult == nil && plainRead(req) && e.srv.notOwner(err) && e.srv.cfg.Peers != nil && e.srv.routes.Map() != nil
	if later {
		e.leaveGap(req, key, shard.Hash(key), "")
	}
	return later
}

// leaveGap adds a key to the open batch, or begins one. node is empty if the owner has to be looked for.
func (e *executor) leaveGap(req *protocol.Request, key []byte, hash uint64, node string) {
	b := e.readBatch
	if b == nil {
		b = readBatches.Get().(*readBatch)
		b.srv, b.outstanding, b.lane, b.slot.Owner = e.srv, e.countOutstanding(), e.lane, b
		b.hurried = e.paused && b.outstanding.gaveUp.Load()
		b.refs.Store(2)
		b.outstanding.reads.begin()
		e.readBatch = b
	}
	if e.timing.Weight > 0 {
		e.timing.Weight += b.timing.Weight
		b.timing = e.takeTiming()
	}
	b.outstanding.reads.add(hash)
	g, c := gap{at: len(e.out), verb: req.Verb, ask: key}, b.callTo(node, req.Verb)
	if req.Verb == protocol.VerbMG {
		g.quiet, g.ask = req.Echo.Quiet, e.batch[e.raw.from:e.raw.to]
	}
	g.ask = c.add(len(b.gaps), &g)
	if b.gaps = append(b.gaps, g); len(b.gaps) == maxGaps || len(c.request) >= maxCallBytes {
		e.sendReadBatch()
	}
}

func (b *readBatch) callTo(node string, verb protocol.Verb) *readCall {
	for _, c := range b.calls {
		if c.verb == verb && c.node == node {
			return c
		}
	}
	n := len(b.calls)
	if b.calls = slices.Grow(b.calls, 1)[:n+1]; b.calls[n] == nil {
		c := &readCall{batch: b}
		c.done = func(reply []byte, _ bool, err error) { b.replied(c, reply, err) }
		b.calls[n] = c
	}
	c := b.calls[n]
	c.node, c.verb = node, verb
	return c
}

// sendReadBatch sends the open batch, if there is one.
func (e *executor) sendReadBatch() {
	b := e.readBatch
	if b == nil {
		return
	}
	b.text, e.out, e.readBatch = append(b.text, e.out...), e.out[:0], nil
	e.placeSlot(&b.slot)
	e.srv.budget.Add(b.size())
	b.outstanding.window.charge(b.size(), len(b.calls))
	b.pending.Store(int32(len(b.calls)))
	deadline := e.srv.clock.TimeOf(e.at.Now).Add(e.srv.cfg.forwardTimeout)
	for _, c := range b.calls { // after the last one, b may already be in use again
		c.send(deadline, e.calls)
	}
}

// size is about the memory of the batch, without the replies of other nodes.
func (b *readBatch) size() int { return len(b.text) + 128*len(b.gaps) }

// replied gets the result of a first call. It does not block.
func (b *readBatch) replied(c *readCall, reply []byte, err error) {
	if c.size, c.err = len(reply), err; err == nil && b.outstanding.window.admit(len(reply), b.srv.budget) {
		c.fillGaps(reply)
	}
	if b.timing.Weight > 0 {
		if p := b.srv.peer(c.node); p != nil {
			p.requests.Add(time.Duration(b.srv.clock.Now()-b.timing.Since), int(b.timing.Weight))
		}
	}
	if b.pending.Add(-1) > 0 {
		return
	}
	if slices.ContainsFunc(b.calls, func(c *readCall) bool { return c.answered < len(c.gaps) }) {
		go newReadStream(b).run()
		return
	}
	b.compose(0)
	b.complete()
}

// compose sets out to the reply from a gap up to the next one that is not filled, and returns that one. The text before the
// first gap leaves with it.
func (b *readBatch) compose(from int) (next int) {
	at, out := 0, b.out[:0]
	if from > 0 {
		at = b.gaps[from-1].at
	}
	for next = from; next < len(b.gaps) && b.gaps[next].filled; next++ {
		g := &b.gaps[next]
		out = append(append(out, b.text[at:g.at]...), g.reply...)
		at, g.reply = g.at, nil
	}
	if next == len(b.gaps) {
		out = append(out, b.text[at:]...)
	}
	b.out = out
	return next
}

// complete fills the slot with out.
func (b *readBatch) complete() {
	b.srv.stats.Latencies.Replied(b.timing)
	kept := b.size()
	for _, c := range b.calls {
		kept += len(c.reply)
	}
	b.srv.budget.Add(-kept)
	b.slot.FillCopy(b.out)
	b.outstanding.reads.end(&b.slot)
	b.outstanding.finished(&b.slot)
	b.Release()
}
