package forward

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/internal/buffers"
	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/server/internal/stats"
	"github.com/leasecache/leasecache/server/reply"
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
	node        *Node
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

// Release drops one of the two references to the batch, and recycles it after the second. One is that of complete, and the other that
// of the slot in its queue.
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

// reusable empties a buffer, or gives up a large one.
func reusable(b []byte) []byte {
	if cap(b) > reply.FullBatch {
		buffers.Put(b)
		return nil
	}
	return b[:0]
}

// LeaveGap leaves a gap in the replies for a key of a plain read, whose bytes are raw. The owner is asked later, together with the
// other keys of the connection: see readBatch. node is empty if the owner has to be looked for.
func (c *Conn) LeaveGap(req *protocol.Request, raw, key []byte, hash uint64, node string, timing stats.Timing) {
	b := c.readBatch
	if b == nil {
		b = readBatches.Get().(*readBatch)
		b.node, b.outstanding, b.lane, b.slot.Owner = c.node, c.countOutstanding(), c.Lane, b
		b.hurried = c.paused && b.outstanding.gaveUp.Load()
		b.refs.Store(2)
		b.outstanding.reads.begin()
		c.readBatch = b
	}
	if timing.Weight > 0 {
		timing.Weight += b.timing.Weight
		b.timing = timing
	}
	b.outstanding.reads.add(hash)
	g, call := gap{at: len(*c.out), verb: req.Verb, ask: key}, b.callTo(node, req.Verb)
	if req.Verb == protocol.VerbMG {
		g.quiet, g.ask = req.Echo.Quiet, raw
	}
	g.ask = call.add(len(b.gaps), &g)
	b.gaps = append(b.gaps, g)
	if len(b.gaps) == maxGaps || len(call.request) >= maxCallBytes {
		c.SendReads()
	}
}

// HasGapAfter reports whether the executor's replies have a gap behind an offset.
func (c *Conn) HasGapAfter(offset int) bool {
	return c.readBatch != nil && c.readBatch.gaps[len(c.readBatch.gaps)-1].at > offset
}

func (b *readBatch) callTo(node string, verb protocol.Verb) *readCall {
	for _, c := range b.calls {
		if c.verb == verb && c.node == node {
			return c
		}
	}
	n := len(b.calls)
	b.calls = slices.Grow(b.calls, 1)[:n+1]
	if b.calls[n] == nil {
		c := &readCall{batch: b}
		c.done = func(reply []byte, _ bool, err error) { b.replied(c, reply, err) }
		b.calls[n] = c
	}
	c := b.calls[n]
	c.node, c.verb = node, verb
	return c
}

// SendReads asks the owners for the gaps so far.
func (c *Conn) SendReads() {
	b := c.readBatch
	if b == nil {
		return
	}
	b.text, *c.out, c.readBatch = append(b.text, *c.out...), (*c.out)[:0], nil
	c.place(&b.slot)
	c.node.Budget.Add(b.size())
	b.outstanding.window.charge(b.size(), len(b.calls))
	b.pending.Store(int32(len(b.calls)))
	deadline := c.Deadline()
	for _, call := range b.calls { // after the last one, b may already be in use again
		call.send(deadline, c.Calls)
	}
}

// size is about the memory of the batch, without the replies of other nodes.
func (b *readBatch) size() int { return len(b.text) + 128*len(b.gaps) }

// replied gets the result of a first call. It does not block.
func (b *readBatch) replied(c *readCall, reply []byte, err error) {
	c.size, c.err = len(reply), err
	if err == nil && b.outstanding.window.admit(len(reply), b.node.Budget) {
		c.fillGaps(reply)
	}
	if b.timing.Weight > 0 {
		if p := b.node.peer(c.node); p != nil {
			p.requests.Add(time.Duration(b.node.Clock.Now()-b.timing.Since), int(b.timing.Weight))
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
		out = buffers.Append(append(out, b.text[at:g.at]...), g.reply)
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
	b.node.Stats.Latencies.Replied(b.timing)
	kept := b.size()
	for _, c := range b.calls {
		kept += len(c.reply)
	}
	b.node.Budget.Add(-kept)
	b.slot.FillCopy(b.out)
	b.outstanding.reads.end(&b.slot)
	b.outstanding.finished(&b.slot)
	b.Release()
}
