package durable

import (
	"bytes"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/internal/peer"
	"github.com/leasecache/leasecache/shard"
)

const (
	// A receiver is silent after so many looks without a reply, or refusals of one shard. Counting them keeps a pause of this
	// process from looking like one of the receiver.
	lookEvery, silentLooks     = 50 * time.Millisecond, 6
	retryAfter, silentRefusals = 5 * time.Millisecond, 100

	probeLooks = 2 // then an empty batch asks whether the receiver only waits for its disk

	// While a batch is under way, the next one leaves when it is full, or after batchEvery. So a quick receiver gets few batches, and
	// a slow disk or network adds its delay only once.
	batchEvery              = time.Millisecond
	maxUnderWay, maxFilling = 32, 16 // batches

	shakyFor    = 5 * time.Second
	callTimeout = 5 * time.Second        // two syncs that do not quite count as stuck
	probeEvery  = 250 * time.Millisecond // for a receiver that is silent, crowded or stuck
	unusedFor   = 10 * time.Second       // then a link without feeds ends, unless Health is asked for it
)

// link sends the feeds for one session from its own goroutine. Its lane keeps the order of the batches, also after a failure, and
// each part is in one batch at a time. The keys for new backups go in at least every second batch, and few shards at once.
type link struct {
	store   *Store
	session shard.Session
	node    string
	users   atomic.Int32 // feeds
	asked   time.Time    // the last use by Store; its lock guards this
	wake    chan struct{}

	silent, crowded, stuck atomic.Bool
	lastSilent             atomic.Pointer[time.Time]

	// The receiver's disk space, as of its last reply.
	stall     stall
	exhausted atomic.Bool
	shortfall atomic.Int64

	mu             sync.Mutex // the innermost lock
	changes, fills []part

	// These belong to the goroutine.
	bytes   []byte
	calls   peer.Batch
	looks   int
	replies chan *batch

	underWay, filling int // batches
	probing           bool
	paused            bool      // after a failure, until the next look
	hadFills          bool      // the last batch
	nextAt            time.Time // see batchEvery
}

// batch is one call.
type batch struct {
	parts []part
	fills bool
	reply []byte // nil after an error
}

// useLink returns the link for a new feed.
func (d *Store) useLink(to shard.Receiver) *link {
	d.mu.Lock()
	defer d.mu.Unlock()
	l := d.links[to.Session]
	if l == nil {
		l = &link{store: d, session: to.Session, node: to.Node, wake: make(chan struct{}, 1), replies: make(chan *batch, maxUnderWay+1)}
		d.links[to.Session] = l
		go l.run()
	}
	l.asked = time.Now()
	l.users.Add(1)
	return l
}

// Health returns what this node has seen of a receiver.
func (d *Store) Health(of shard.Session) shard.Health {
	d.mu.Lock()
	defer d.mu.Unlock()
	l := d.links[of]
	if l == nil {
		return shard.Health{}
	}
	l.asked = time.Now()
	last := l.lastSilent.Load()
	return shard.Health{
		Silent: l.silent.Load() || l.stuck.Load(), Shaky: last != nil && time.Since(*last) < shakyFor, Crowded: l.crowded.Load(),
	}
}

func (l *link) endIfUnused() bool {
	l.store.mu.Lock()
	defer l.store.mu.Unlock()
	unused := l.users.Load() == 0 && time.Since(l.asked) > unusedFor
	if unused {
		delete(l.store.links, l.session)
	}
	return unused
}

func (l *link) add(p part) {
	l.mu.Lock()
	if p.fills {
		l.fills = append(l.fills, p)
	} else {
		l.changes = append(l.changes, p)
	}
	l.mu.Unlock()
	signal(l.wake)
}

// addFirst continues a fill before others begin.
func (l *link) addFirst(p part) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.fills = slices.Insert(l.fills, 0, p)
}

// next removes the next part from the queues, and returns it.
func (l *link) next(fillsFirst bool) (p part, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	queue := &l.changes
	mayFill := !l.crowded.Load() && !l.stall.isActive() && l.filling < maxFilling
	if mayFill && (len(l.changes) == 0 || fillsFirst && len(l.fills) > 0) {
		queue = &l.fills
	}
	if len(*queue) == 0 {
		return p, false
	}
	p, (*queue)[0] = (*queue)[0], part{}
	*queue = (*queue)[1:]
	return p, true
}

func (l *link) run() {
	looks, probes, pace := time.NewTicker(lookEvery), time.NewTicker(probeEvery), time.NewTimer(0)
	defer looks.Stop()
	defer probes.Stop()
	for !l.store.isStopped() {
		var lookDue, paceDue <-chan time.Time
		if wait := l.sendDue(); wait > 0 {
			pace.Reset(wait)
			paceDue = pace.C
		}
		if l.underWay > 0 || l.paused || l.stall.isActive() {
			lookDue = looks.C
		}
		select {
		case <-l.wake:
		case <-paceDue:
		case <-l.store.stopped:
		case b := <-l.replies:
			l.finish(b)
		case <-lookDue:
			l.look()
		case <-probes.C:
			if l.endIfUnused() {
				return
			}
			if l.silent.Load() || l.crowded.Load() || l.stuck.Load() {
				l.probe()
			}
		}
	}
}

// sendDue sends batches. It returns how long a further one must wait for batchEvery, or 0.
func (l *link) sendDue() time.Duration {
	for !l.paused && l.underWay < maxUnderWay && l.hasParts() {
		if wait := time.Until(l.nextAt); l.underWay > 0 && wait > 0 {
			return wait
		}
		b := l.compose()
		if len(b.parts) == 0 {
			break
		}
		l.nextAt = time.Now()
		if len(l.bytes) < batchBytes && !b.fills {
			l.nextAt = l.nextAt.Add(batchEvery)
		}
		l.hadFills = b.fills
		l.send(b)
	}
	return 0
}

func (l *link) hasParts() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.changes)+len(l.fills) > 0
}

func (l *link) beginBatch() { l.bytes = little.AppendUint64(l.bytes[:0], uint64(l.session)) }

func (l *link) compose() *batch {
	b := new(batch)
	l.beginBatch()
	for now := l.store.Clock(); len(l.bytes) < batchBytes; {
		p, ok := l.next(!l.hadFills) // so a flood of changes cannot starve the fills
		if !ok {
			break
		}
		p.shard.mu.Lock()
		if p.link == l {
			l.bytes = p.appendSection(l.bytes, now)
			b.parts, b.fills = append(b.parts, p), b.fills || p.fills
		}
		p.shard.mu.Unlock()
	}
	return b
}

// probe sends an empty batch, whose reply waits for no disk.
func (l *link) probe() {
	if !l.probing {
		l.probing = true
		l.beginBatch()
		l.send(new(batch))
	}
}

func (l *link) send(b *batch) {
	l.underWay++
	if b.fills {
		l.filling++
	}
	err := l.store.Call(peer.Call{
		Node: l.node, Lane: peer.LaneBackups, Kind: peer.KindChanges, Payload: [][]byte{l.bytes}, Deadline: time.Now().Add(callTimeout),
		Batch: &l.calls,
		Done: func(reply []byte, _ bool, err error) {
			if err == nil {
				b.reply = bytes.Clone(reply)
			}
			l.replies <- b
		},
	})
	l.calls.Flush()
	if err != nil {
		l.finish(b)
	}
}

// finish applies the receiver's reply to a batch, or queues its parts again if there is none.
func (l *link) finish(b *batch) {
	l.underWay--
	if b.fills {
		l.filling--
	}
	l.probing = l.probing && len(b.parts) > 0
	if len(b.reply) != 1+len(b.parts) {
		l.paused = true
		for _, p := range b.parts {
			l.add(p)
		}
		return
	}
	l.looks = 0
	if b.reply[0]&isStuck != 0 {
		l.lastSilent.Store(new(time.Now()))
	}
	l.report(&l.silent, false)
	l.report(&l.crowded, b.reply[0]&isCrowded != 0)
	l.report(&l.stuck, b.reply[0]&isStuck != 0)
	l.shortfall.Store(decodeShortfall(b.reply[0]))
	l.exhausted.Store(b.reply[0]&isExhausted != 0)
	l.stall.set(b.reply[0]&isStalled != 0)
	for i, p := range b.parts {
		l.settle(p, b.reply[1+i] == 1)
	}
}

// settle repeats a refused part with whole records, and then after pauses. Usually the receiver has not applied a move yet.
func (l *link) settle(p part, taken bool) {
	p.shard.mu.Lock()
	defer p.shard.mu.Unlock()
	switch {
	case p.link != l:
	case taken:
		p.confirm()
	case p.heads:
		p.refusals++
		l.add(p)
	default:
		p.refusals++
		if p.refusals >= silentRefusals {
			l.noteSilence()
		}
		l.addLater(p)
	}
}

func (l *link) addLater(p part) {
	pause := retryAfter
	if l.stuck.Load() {
		pause = probeEvery
	}
	time.AfterFunc(pause, func() { l.add(p) })
}

func (l *link) look() {
	l.paused = false
	l.looks++
	if l.looks >= silentLooks {
		l.noteSilence()
	} else if l.looks >= probeLooks && l.underWay > 0 || l.stall.isActive() {
		l.probe()
	}
}

func (l *link) noteSilence() {
	l.stall.set(false) // writers now wait for another backup instead
	l.lastSilent.Store(new(time.Now()))
	l.report(&l.silent, true)
}

func (l *link) report(flag *atomic.Bool, value bool) {
	if flag.Load() != value {
		flag.Store(value)
		signal(l.store.News)
	}
}
