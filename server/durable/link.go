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

	shakyFor    = 5 * time.Second
	callTimeout = 2 * time.Second
	probeEvery  = 250 * time.Millisecond // for a receiver that is silent or crowded
	unusedFor   = 10 * time.Second       // then a link without feeds ends, unless Health is asked for it
)

// link sends the feeds for one session from its own goroutine, one batch at a time. Its lane keeps their order, also after a
// failure. The keys for new backups go one shard after the other, and in at least every second batch.
type link struct {
	store   *Store
	session shard.Session
	node    string
	users   atomic.Int32 // feeds
	asked   time.Time    // the last use by Store; its lock guards this
	wake    chan struct{}

	silent, crowded atomic.Bool
	lastSilent      atomic.Pointer[time.Time]

	mu             sync.Mutex // the innermost lock
	changes, fills []part

	// These belong to the goroutine.
	batch   []byte
	parts   []part
	calls   peer.Batch
	looks   int
	ticker  *time.Ticker
	replies chan []byte
}

// useLink returns the link for a new feed.
func (d *Store) useLink(to shard.Receiver) *link {
	d.mu.Lock()
	defer d.mu.Unlock()
	l := d.links[to.Session]
	if l == nil {
		l = &link{store: d, session: to.Session, node: to.Node, wake: make(chan struct{}, 1), replies: make(chan []byte, 1)}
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
	return shard.Health{Silent: l.silent.Load(), Shaky: last != nil && time.Since(*last) < shakyFor, Crowded: l.crowded.Load()}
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

// next takes a part from the queues.
func (l *link) next(fillsFirst bool) (p part, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	queue := &l.changes
	if (len(l.changes) == 0 || fillsFirst && len(l.fills) > 0) && !l.crowded.Load() {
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
	l.ticker = time.NewTicker(lookEvery)
	defer l.ticker.Stop()
	probes := time.NewTicker(probeEvery)
	defer probes.Stop()
	for !l.store.isStopped() {
		if l.compose(); len(l.parts) > 0 {
			l.send()
			continue
		}
		select {
		case <-l.wake:
		case <-l.store.stopped:
		case <-probes.C:
			if l.endIfUnused() {
				return
			}
			if l.silent.Load() || l.crowded.Load() {
				l.send()
			}
		}
	}
}

func (l *link) compose() {
	fillsFirst := !slices.ContainsFunc(l.parts, func(p part) bool { return p.fills }) // so a flood of changes cannot starve them
	clear(l.parts)
	l.batch, l.parts = little.AppendUint64(l.batch[:0], uint64(l.session)), l.parts[:0]
	for now := l.store.Clock(); len(l.batch) < batchBytes; {
		p, ok := l.next(fillsFirst)
		if !ok {
			return
		}
		p.shard.mu.Lock()
		if p.link == l {
			l.batch = p.appendSection(l.batch, now)
			l.parts = append(l.parts, p)
		}
		p.shard.mu.Unlock()
	}
}

func (l *link) send() {
	reply := l.call()
	if len(reply) != 1+len(l.parts) {
		<-l.ticker.C
		l.look()
		for _, p := range l.parts {
			l.add(p)
		}
		return
	}
	l.looks = 0
	l.report(&l.silent, false)
	l.report(&l.crowded, reply[0] == 1)
	for i, p := range l.parts {
		l.settle(p, reply[1+i] == 1)
	}
}

// call returns nil after an error.
func (l *link) call() []byte {
	err := l.store.Call(peer.Call{
		Node: l.node, Lane: peer.LaneBackups, Kind: peer.KindChanges, Payload: [][]byte{l.batch}, Deadline: time.Now().Add(callTimeout),
		Batch: &l.calls,
		Done: func(reply []byte, _ bool, err error) {
			if err != nil {
				reply = nil
			}
			l.replies <- bytes.Clone(reply)
		},
	})
	l.calls.Flush()
	for err == nil {
		select {
		case reply := <-l.replies:
			return reply
		case <-l.ticker.C:
			l.look()
		}
	}
	return nil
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
		if p.refusals++; p.refusals >= silentRefusals {
			l.noteSilence()
		}
		l.addLater(p)
	}
}

func (l *link) addLater(p part) { time.AfterFunc(retryAfter, func() { l.add(p) }) }

func (l *link) look() {
	if l.looks++; l.looks >= silentLooks {
		l.noteSilence()
	}
}

func (l *link) noteSilence() {
	l.lastSilent.Store(new(time.Now()))
	l.report(&l.silent, true)
}

func (l *link) report(flag *atomic.Bool, value bool) {
	if flag.Load() != value {
		flag.Store(value)
		signal(l.store.News)
	}
}
