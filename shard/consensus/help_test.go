package consensus

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/leasecache/leasecache/internal/peer"
	"github.com/leasecache/leasecache/shard"
	"github.com/leasecache/leasecache/shard/control"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// observer watches all hosts of a test by one clock: no two nodes serve a shard at once, and no
// epoch of a shard begins twice.
type observer struct {
	t     testing.TB
	clock func() control.Reading
	net   *SimNet // nil: nodes speak TCP
	syncs bool    // nodes sync their logs, as real ones do

	mu          sync.Mutex
	hosts       []*fakeHost
	begun       map[control.ShardEpoch]string
	gateClosed  map[shard.ID]control.Mono // when a gate closed for a move
	gatesClosed int
	closedFor   []time.Duration // by completed moves
	broken      []string
}

func newObserver(t testing.TB) *observer {
	lag := func(d time.Duration) time.Duration { return d / 10 }
	o := &observer{t: t, clock: processClock(), net: NewSimNet(lag), begun: make(map[control.ShardEpoch]string), gateClosed: make(map[shard.ID]control.Mono)}
	t.Cleanup(func() { require.Empty(t, o.broken) })
	return o
}

// newCrashObserver is for the tests of what a crash leaves on the disk. Their nodes keep their syncs.
func newCrashObserver(t testing.TB) *observer {
	o := newObserver(t)
	o.syncs = true
	return o
}

func (o *observer) fail(format string, a ...any) {
	o.broken = append(o.broken, fmt.Sprintf(format, a...))
}

// fakeHost records what it would serve.
type fakeHost struct {
	o           *observer
	node        string
	session     shard.Session
	until       control.Deadline
	open        map[shard.ID]control.Start
	opened      int
	refuse      map[shard.ID]int // Opens that fail
	expired     bool             // its next Extend finds the session expired
	shut        map[shard.ID]bool
	onLeave     map[shard.ID]func()
	writers     map[shard.ID]bool   // shards with outstanding writers
	handovers   map[shard.ID][]byte // received handovers, which list the former epochs
	routed      uint64              // version of its map
	values      Values              // of any shard; may be nil
	unreachable bool                // it may serve until its session expires
}

func (o *observer) host(node string) *fakeHost {
	o.mu.Lock()
	defer o.mu.Unlock()
	h := &fakeHost{o: o, node: node, open: make(map[shard.ID]control.Start), shut: make(map[shard.ID]bool), onLeave: make(map[shard.ID]func()), handovers: make(map[shard.ID][]byte), refuse: make(map[shard.ID]int)}
	o.hosts = append(o.hosts, h)
	return h
}

// noRequests refuses clients' requests of other nodes.
type noRequests struct{}

func (noRequests) Serve(_ peer.Request, r peer.Reply) { r.Fail("not served here") }
func (noRequests) Close()                             {}

func (h *fakeHost) Conversation() peer.Conversation { return noRequests{} }

func (h *fakeHost) Route(m shard.Map) {
	h.o.mu.Lock()
	defer h.o.mu.Unlock()
	if m.Version <= h.routed {
		h.o.fail("%s: map %d after map %d", h.node, m.Version, h.routed)
	}
	h.routed = m.Version
}

func (h *fakeHost) serves(id shard.ID, now control.Reading) bool {
	_, ok := h.open[id]
	return ok && !h.shut[id] && h.until.Held(now)
}

func (h *fakeHost) Extend(s shard.Session, until control.Deadline) bool {
	h.o.mu.Lock()
	defer h.o.mu.Unlock()
	if s != h.session && len(h.open) > 0 {
		h.o.fail("%s begins session %d with shards of %d", h.node, s, h.session)
	}
	if s == h.session && h.expired {
		h.expired = false
		h.drop()
		return false
	}
	h.session, h.until = s, until
	return true
}

func (h *fakeHost) Suspend(shard.Session) {
	h.o.mu.Lock()
	defer h.o.mu.Unlock()
	h.until = control.Deadline{}
}

func (h *fakeHost) Lapse(s shard.Session) {
	h.o.mu.Lock()
	defer h.o.mu.Unlock()
	if h.unreachable {
		return
	}
	h.drop()
	h.until = control.Deadline{}
}

func (h *fakeHost) drop() {
	clear(h.open)
	clear(h.shut)
	clear(h.handovers)
}

func (h *fakeHost) Rest(s shard.Session) []shard.ID {
	h.o.mu.Lock()
	calm := slices.DeleteFunc(slices.Collect(maps.Keys(h.open)), func(id shard.ID) bool { return h.writers[id] || h.shut[id] })
	h.o.mu.Unlock()
	h.Lapse(s)
	return calm
}

// Leave returns a handover that names the epoch.
func (h *fakeHost) Leave(id shard.ID, at shard.Epoch) ([]byte, bool) {
	h.o.mu.Lock()
	defer h.o.mu.Unlock()
	st, ok := h.open[id]
	if !ok || st.Epoch != at || h.shut[id] || !h.until.Held(h.o.clock()) {
		return nil, false
	}
	h.shut[id] = true
	h.o.gatesClosed++
	if f := h.onLeave[id]; f != nil {
		delete(h.onLeave, id)
		f()
	}
	h.o.gateClosed[id] = h.o.clock().Mono
	return append(h.handovers[id], byte(at)), true
}

func (h *fakeHost) Open(id shard.ID, st control.Start, moved []byte) error {
	h.o.mu.Lock()
	defer h.o.mu.Unlock()
	if h.refuse[id] > 0 {
		h.refuse[id]--
		return errors.New("no memory")
	}
	now := h.o.clock()
	for _, other := range h.o.hosts {
		if other != h && other.serves(id, now) {
			h.o.fail("%s opens shard %d at %d, which %s serves", h.node, id, st.Epoch, other.node)
		}
	}
	h.begin(id, st.Epoch)
	h.o.endMove(id)
	h.open[id] = st
	delete(h.handovers, id)
	if moved != nil {
		h.handovers[id] = moved
	}
	h.opened++
	return nil
}

func (o *observer) endMove(id shard.ID) {
	if at, ok := o.gateClosed[id]; ok {
		o.closedFor = append(o.closedFor, time.Duration(o.clock().Mono-at))
		delete(o.gateClosed, id)
	}
}

// closedTimes returns the median and the maximum of how long moves closed gates.
func (o *observer) closedTimes() (half, longest time.Duration, moves int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	slices.Sort(o.closedFor)
	if moves = len(o.closedFor); moves == 0 {
		return 0, 0, 0
	}
	return o.closedFor[moves/2], o.closedFor[moves-1], moves
}

// moves returns how many gates closed for a move.
func (o *observer) moves() int {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.gatesClosed
}

// afterLeave calls f when the shard's gate has closed, before the handover.
func (h *fakeHost) afterLeave(id shard.ID, f func()) {
	h.o.mu.Lock()
	defer h.o.mu.Unlock()
	h.onLeave[id] = f
}

func (h *fakeHost) begin(id shard.ID, e shard.Epoch) {
	at := control.ShardEpoch{Shard: id, Epoch: e}
	if by, ok := h.o.begun[at]; ok {
		h.o.fail("%s begins epoch %d of shard %d, which %s began", h.node, e, id, by)
	}
	h.o.begun[at] = h.node
}

func (h *fakeHost) Raise(id shard.ID, to shard.Epoch) {
	h.o.mu.Lock()
	defer h.o.mu.Unlock()
	st, ok := h.open[id]
	if !ok {
		h.o.fail("%s raises shard %d, which it has not", h.node, id)
	}
	h.begin(id, to)
	st.Epoch = to
	h.open[id] = st
	if h.shut[id] {
		h.o.endMove(id)
		delete(h.shut, id)
	}
}

func (h *fakeHost) Close(id shard.ID) {
	h.o.mu.Lock()
	defer h.o.mu.Unlock()
	delete(h.open, id)
	delete(h.shut, id)
}

// served returns how many shards are served now, in total and by node.
func (o *observer) served() (sum int, by map[string]int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	now := o.clock()
	by = make(map[string]int)
	for _, h := range o.hosts {
		for id := range h.open {
			if !h.unreachable && h.serves(id, now) {
				sum++
				by[h.node]++
			}
		}
	}
	return sum, by
}

// running is a running node.
type running struct {
	*Node
	host  *fakeHost
	cfg   Config
	ended chan error
}

func (o *observer) config(node string, join ...string) Config {
	c := Config{
		Dir: o.t.TempDir(), NodeID: node, Cluster: "127.0.0.1:0", Join: join, Shards: 32, Memory: 1 << 30,
		Clock: o.clock, MoveRate: 1 << 20, stableFor: 300 * time.Millisecond,
	}
	if !o.syncs {
		c.tuneLog = skipSyncs
	}
	if o.net != nil {
		c.listen, c.dial = o.net.Listen, o.net.Dial(node, nil)
	}
	if testing.Verbose() {
		c.Logger = slog.New(slog.NewTextHandler(os.Stderr, nil)).With("at", node)
	}
	return c
}

func (o *observer) start(cfg Config) *running {
	o.t.Helper()
	n, err := Open(cfg)
	require.NoError(o.t, err)
	return o.run(n, cfg)
}

// run runs a node that was opened with cfg.
func (o *observer) run(n *Node, cfg Config) *running {
	r := &running{Node: n, host: o.host(n.ID()), cfg: cfg, ended: make(chan error, 1)}
	go func() { r.ended <- n.Run(r.host) }()
	o.t.Cleanup(func() { _ = r.stopClean() })
	return r
}

// stopClean stops it cleanly.
func (r *running) stopClean() error {
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	return r.Stop(ctx)
}

var errKilled = errors.New("killed")

// kill ends it like a loss of all connections: nothing is released or handed over, and its host
// serves until the session expires.
func (r *running) kill() {
	r.host.o.mu.Lock()
	r.host.unreachable = true
	r.host.o.mu.Unlock()
	r.end(errKilled)
	<-r.done
	CopyLock(r.host.o.t, r.cfg.Dir)
}

func (o *observer) eventually(what string, limit time.Duration, ok func() bool) time.Duration {
	o.t.Helper()
	begin := time.Now()
	for !ok() {
		if time.Since(begin) > limit {
			sum, by := o.served()
			require.FailNow(o.t, what, "not within %v; %d are served: %v", limit, sum, by)
		}
		time.Sleep(5 * time.Millisecond)
	}
	return time.Since(begin)
}

func (o *observer) allServed(limit time.Duration) time.Duration {
	o.t.Helper()
	return o.eventually("all shards are served", limit, func() bool { sum, _ := o.served(); return sum == 32 })
}

// A fakeHost has no values.
func (h *fakeHost) Copy(shard.ID, shard.Epoch) Values {
	h.o.mu.Lock()
	defer h.o.mu.Unlock()
	return h.values
}

func (h *fakeHost) Expect(shard.ID, shard.Epoch) {}

func (h *fakeHost) Receive(shard.ID, shard.Epoch, uint64, []byte) (bool, error) { return true, nil }

func (h *fakeHost) NearCopiesLeft(shard.ID) time.Duration { return 0 }
