package load

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"runtime"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
	"golang.org/x/sys/unix"

	"github.com/leasecache/leasecache/internal/uring"
)

// ErrMisses means that a server did not have what was stored in it.
var ErrMisses = errors.New("the server misses what was stored")

// missing allows one miss in a thousand keys.
func missing(misses, keys int) error {
	if misses*1000 > keys {
		return fmt.Errorf("%w: %d of %d", ErrMisses, misses, keys)
	}
	return nil
}

// silence is how long a server may send no reply at all. On a busy machine that can be long.
const silence = time.Minute

const (
	maxEvents  = 1024
	remembered = 1024     // keys of the latest sets
	batchRead  = 16 << 10 // bytes that are read of each of batchConns
)

// Generator holds the connections of one workload.
type Generator struct {
	w      Workload
	epfd   int
	conns  []conn
	idle   []int // connections without a batch
	random *rand.Rand
	turn   uint32
	keys   []uint32
	stages []stage // of the workload's Path

	// What a round does on several connections together. It belongs to one run, and to its thread.
	transfers transfers
	in        []byte
	ready     []int // connections
	out       []byte
	sent      []sending

	events  [maxEvents]unix.EpollEvent
	asked   int // keys, those under way included
	limit   int // of asked, beyond which nothing is sent; 0: none
	now     time.Duration
	began   time.Duration // when the current run began
	heard   time.Duration // when the latest event came
	result  Result        // of the current run
	wrote   [remembered]uint32
	written int

	crowds []*Crowd
	ticked time.Duration

	// Of an open loop. Requests are due at random times, like those of many independent clients (Poisson), whether or
	// not the server has replied to the ones before.
	mean float64 // time between two requests in nanoseconds; 0: a closed loop
	due  time.Duration
}

// sending is the connection to which out goes, up to end.
type sending struct{ conn, end int }

// conn is one connection and the batch that is under way on it.
type conn struct {
	fd      int
	tls     *records // nil without TLS
	check   checker
	since   time.Duration // when the batch was sent, or was due
	unsent  []byte        // what the socket has not accepted yet
	carry   [maxLine]byte // the start of a line or value
	carried int

	// Of a Path.
	keys  []uint32
	stage int // the next one
}

// New connects.
func New(addr string, w Workload) (*Generator, error) {
	if err := w.check(); err != nil {
		return nil, err
	}
	epfd, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return nil, fmt.Errorf("epoll: %w", err)
	}
	g := &Generator{
		w: w, epfd: epfd, conns: make([]conn, 0, w.Conns), random: rand.New(rand.NewPCG(w.Seed, 0)),
		keys: make([]uint32, w.Multi), in: make([]byte, batchConns*batchRead), stages: stagesOf[w.Dialect][w.Path],
	}
	g.result.Latency, g.result.Late = NewHistogram(), NewHistogram()
	for i := range w.Conns {
		fd, err := dial(addr, 0)
		if err == nil {
			g.conns = append(g.conns, conn{fd: fd, check: checker{Counts: &g.result.Counts, older: w.Sets > 0, lenient: w.Lenient}})
			g.idle = append(g.idle, i)
			err = g.watch(unix.EPOLL_CTL_ADD, i, unix.EPOLLIN)
		}
		if err == nil && w.TLS != nil {
			g.conns[i].tls, err = handshake(fd, w.TLS)
		}
		if err != nil {
			g.Close()
			return nil, err
		}
	}
	return g, nil
}

// Close closes all connections, also those with a batch under way.
func (g *Generator) Close() {
	for i := range g.conns {
		hangUp(g.conns[i].fd)
	}
	for _, c := range g.crowds {
		c.close()
	}
	_ = unix.Close(g.epfd) // it holds nothing
}

func (g *Generator) watch(op, i int, events uint32) error {
	err := unix.EpollCtl(g.epfd, op, g.conns[i].fd, &unix.EpollEvent{Events: events, Fd: int32(i)})
	if err != nil {
		return fmt.Errorf("epoll: %w", err)
	}
	return nil
}

func (g *Generator) nextKey() uint32 {
	k := g.w.First
	if g.w.InTurn {
		k += g.turn
		g.turn = (g.turn + 1) % g.w.Keys
	} else {
		k += g.random.Uint32N(g.w.Keys)
	}
	if g.w.Among != nil {
		return g.w.Among[k]
	}
	return k
}

// compose prepares the next batch of connection i, for send.
func (g *Generator) compose(i int, since time.Duration) {
	c := &g.conns[i]
	c.check.begin()
	c.since = since
	from := len(g.out)
	g.asked += g.w.Depth * g.w.Multi
	if g.stages != nil {
		g.appendStage(i)
	} else {
		g.appendGetsAndSets(c)
	}
	if c.tls != nil {
		g.out = c.tls.encrypt(g.out, from)
	}
	g.sent = append(g.sent, sending{i, len(g.out)})
}

func (g *Generator) appendGetsAndSets(c *conn) {
	for range g.w.Depth {
		if g.w.Sets > 0 && g.random.Float64() < g.w.Sets {
			g.out, c.check.steps = appendSet(g.out, c.check.steps, g.w.Dialect, g.nextKey(), g.w.Generation, g.w.Size)
			continue
		}
		for k := range g.keys {
			g.keys[k] = g.nextKey()
		}
		g.out, c.check.steps = appendGet(g.out, c.check.steps, g.w.Dialect, g.keys, g.w.Generation, g.w.Size)
	}
}

// send sends the prepared batches.
func (g *Generator) send() error {
	from := 0
	for _, s := range g.sent {
		g.transfers.Send(g.conns[s.conn].fd, g.out[from:s.end])
		from = s.end
	}
	if err := g.transfers.Do(); err != nil {
		return err
	}
	from = 0
	for i, s := range g.sent {
		n, errno := g.transfers.Result(i)
		if errno != 0 && errno != unix.EAGAIN {
			return fmt.Errorf("write: %w", errno)
		}
		if rest := g.out[from+max(n, 0) : s.end]; len(rest) > 0 {
			c := &g.conns[s.conn]
			c.unsent = append(c.unsent[:0], rest...)
			if err := g.watch(unix.EPOLL_CTL_MOD, s.conn, unix.EPOLLIN|unix.EPOLLOUT); err != nil {
				return err
			}
		}
		from = s.end
	}
	g.out, g.sent = g.out[:0], g.sent[:0]
	return nil
}

// sendMore sends more of a batch that the socket did not accept at once.
func (g *Generator) sendMore(i int) error {
	c := &g.conns[i]
	n, errno := transfer(unix.SYS_WRITE, c.fd, c.unsent)
	if errno != 0 && errno != unix.EAGAIN {
		return fmt.Errorf("write: %w", errno)
	}
	c.unsent = c.unsent[:copy(c.unsent, c.unsent[n:])]
	if len(c.unsent) > 0 {
		return nil
	}
	return g.watch(unix.EPOLL_CTL_MOD, i, unix.EPOLLIN)
}

// receive reads from the ready connections.
func (g *Generator) receive() error {
	for i, at := range g.ready {
		c := &g.conns[at]
		part := g.in[i*batchRead : (i+1)*batchRead]
		g.transfers.Receive(c.fd, part[copy(part, c.carry[:c.carried]):])
	}
	if err := g.transfers.Do(); err != nil {
		return err
	}
	for i, at := range g.ready {
		n, errno := g.transfers.Result(i)
		switch {
		case errno == unix.EAGAIN:
			continue
		case errno != 0:
			return fmt.Errorf("read: %w", errno)
		case n == 0:
			return fmt.Errorf("the server closed the connection: %w", io.ErrUnexpectedEOF)
		}
		c := &g.conns[at]
		data := g.in[i*batchRead:][:c.carried+n]
		if c.tls != nil {
			var err error
			if data, err = c.tls.decrypt(data, c.carried); err != nil {
				return err
			}
			if len(data) == c.carried {
				continue // a part of a record, or a session ticket
			}
		}
		used, err := c.check.consume(data)
		if err != nil {
			return err
		}
		c.carried = copy(c.carry[:], data[used:])
		if c.check.finished() {
			g.complete(at)
		}
	}
	g.ready = g.ready[:0]
	return nil
}

// complete counts the batch of connection i.
func (g *Generator) complete(i int) {
	g.idle = append(g.idle, i)
	g.result.Latency.Add(clock() - g.conns[i].since)
	if g.w.Sets > 0 || len(g.stages) > 1 {
		for _, s := range g.conns[i].check.steps {
			if s.kind == stored || s.kind == respOK || s.kind == fillStored {
				g.wrote[g.written%remembered] = s.key
				g.written++
			}
		}
	}
}

// round serves all sockets that are ready.
func (g *Generator) round() error {
	if g.w.Step > 0 {
		_ = unix.Nanosleep(new(unix.NsecToTimespec(int64(g.w.Step))), nil) // a signal only makes it shorter
	}
	n, err := poll(g.epfd, g.events[:], g.longestWait())
	if err != nil {
		return err
	}
	for _, e := range g.events[:n] {
		i := int(e.Fd)
		if e.Events&unix.EPOLLOUT != 0 {
			if err := g.sendMore(i); err != nil {
				return err
			}
		}
		if e.Events&^unix.EPOLLOUT == 0 {
			continue
		}
		g.ready = append(g.ready, i)
		if len(g.ready) == batchConns {
			if err := g.receive(); err != nil {
				return err
			}
		}
	}
	if len(g.ready) > 0 {
		if err := g.receive(); err != nil {
			return err
		}
	}
	g.now = clock()
	if n > 0 {
		g.heard = g.now
	} else if g.now-g.heard > silence {
		return fmt.Errorf("no reply for %v", silence)
	}
	if len(g.crowds) > 0 && g.now-g.ticked >= tick {
		g.ticked = g.now
		for _, c := range g.crowds {
			c.tick()
		}
	}
	return nil
}

// longestWait is how long a round may wait for a reply.
func (g *Generator) longestWait() time.Duration {
	switch {
	case !g.w.Sleeps:
		return 0
	case g.mean > 0 && len(g.idle) > 0:
		return min(time.Millisecond, g.due-clock())
	}
	return time.Millisecond
}

// Counts are the replies for single keys.
type Counts struct {
	Keys    int
	Misses  int // of Keys
	Refused int // of Keys: sets for which the server had no room
}

// Result is the outcome of a run.
type Result struct {
	Counts
	Elapsed time.Duration
	Latency Histogram // of batches; valid until the next run

	// Of open loops.
	Late Histogram // how late the generator itself was while connections were free
	Kept bool      // the server kept up: nothing that was due is left
}

// Run keeps every connection busy for a time, and until there is a reply. A reply counts in the run in
// which it arrives. The first run after New is a warm-up.
func (g *Generator) Run(d time.Duration) (Result, error) {
	defer g.begin()()
	return g.drive(g.now + d)
}

// RunKeys requests n more keys, rounded up to a batch, and waits for all replies: everything is stored
// when it returns.
func (g *Generator) RunKeys(n int) (Result, error) {
	defer g.begin()()
	g.limit = g.asked + n
	defer func() { g.limit = 0 }()
	return g.drive(0)
}

// overtime is how long an open loop waits at its end for requests that were due before.
var overtime = 2 * time.Second

// RunOpen sends rate requests a second: for the time warm, which does not count, and then for d, and until there is a
// reply. It calls warmed between the two. Latency counts from when a request was due:
//
//	1 The server stalls for 100 ms; all connections wait for it.
//	2 10 000 requests come due while no connection is free.
//	3 Counted from when they are sent, they all look fast: the stall appears once for each
//	  connection, and percentiles hide it.
func (g *Generator) RunOpen(rate float64, warm, d time.Duration, warmed func()) (Result, error) {
	defer g.begin()()
	g.mean, g.due = float64(time.Second)/rate, g.now
	if _, err := g.drive(g.now + warm); err != nil {
		return Result{}, err
	}
	warmed()
	g.reset()
	end := g.now + d
	r, err := g.drive(end)
	for err == nil && r.Keys == 0 { // the time was too short
		end += d
		r, err = g.drive(end)
	}
	r.Kept = g.due >= end
	return r, err
}

// RunOpenUntil is an open loop without a warm-up, which calls done after each step. The time of that call counts as latency.
func (g *Generator) RunOpenUntil(rate float64, step time.Duration, done func() bool) (Result, error) {
	defer g.begin()()
	g.mean, g.due = float64(time.Second)/rate, g.now
	for {
		if r, err := g.drive(g.now + step); err != nil || done() {
			return r, err
		}
	}
}

// drive sends requests until end, or until g.limit.
func (g *Generator) drive(end time.Duration) (Result, error) {
	for waited, done := false, false; !done; {
		for now := g.now; len(g.sent) < batchConns && (g.limit == 0 || g.asked < g.limit) && (g.mean == 0 || g.due <= now && g.due < end); {
			if len(g.idle) == 0 {
				waited = true
				break
			}
			i := g.idle[0]
			g.idle = g.idle[:copy(g.idle, g.idle[1:])]
			if g.mean == 0 {
				g.compose(i, now)
				continue
			}
			if !waited { // for a connection
				g.result.Late.Add(now - g.due)
			}
			waited = false
			g.compose(i, g.due)
			g.due += time.Duration(g.random.ExpFloat64() * g.mean)
			now = clock()
		}
		if len(g.sent) > 0 {
			if err := g.send(); err != nil {
				return Result{}, err
			}
		}
		if err := g.round(); err != nil {
			return Result{}, err
		}
		switch {
		case g.limit > 0:
			done = g.asked >= g.limit && len(g.idle) == len(g.conns)
		case g.mean > 0:
			done = g.now >= end && (g.due >= end || g.now >= end+overtime)
		default:
			done = g.now >= end && g.result.Keys > 0
		}
	}
	r := g.result
	r.Elapsed = g.now - g.began
	if r.Keys == 0 || g.w.MayMiss {
		return r, nil
	}
	return r, missing(r.Misses, r.Keys)
}

// newRing is replaced by a test.
var newRing = uring.New

// begin prepares a run, which calls done at its end.
func (g *Generator) begin() (done func()) {
	runtime.LockOSThread() // a ring belongs to its thread
	if g.w.Sleeps || g.w.Step > 0 {
		_ = unix.Prctl(unix.PR_SET_TIMERSLACK, 1, 0, 0, 0) // otherwise requests are up to 50 µs late, which counts as latency
	}
	if g.w.Sleeps {
		// Linux may let even an idle-priority process finish its time slice first. Without the right to this, that counts as latency.
		_ = unix.SchedSetAttr(0, &unix.SchedAttr{Policy: unix.SCHED_FIFO, Priority: 1, Flags: unix.SCHED_FLAG_RESET_ON_FORK}, 0)
	}
	g.transfers = &single{}
	if ring, err := newRing(batchConns); err == nil {
		g.transfers = ring
	}
	g.ready, g.out, g.sent = g.ready[:0], g.out[:0], g.sent[:0] // of a run that failed
	g.reset()
	return func() {
		g.transfers.Close()
		if g.w.Sleeps {
			_ = unix.SchedSetAttr(0, &unix.SchedAttr{Policy: unix.SCHED_NORMAL, Flags: unix.SCHED_FLAG_RESET_ON_FORK}, 0) // that needs no right
		}
		runtime.UnlockOSThread()
	}
}

// reset starts the result again.
func (g *Generator) reset() {
	g.result = Result{Latency: g.result.Latency, Late: g.result.Late}
	g.result.Latency.Reset()
	g.result.Late.Reset()
	g.now = clock()
	g.heard, g.began = g.now, g.now
}

// longest is the longest duration that a Histogram distinguishes.
const longest = 20 * time.Minute

// Histogram counts durations, to one part in a hundred.
type Histogram struct{ *hdrhistogram.Histogram }

// NewHistogram returns an empty histogram.
func NewHistogram() Histogram { return Histogram{hdrhistogram.New(1, int64(longest), 2)} }

// Add counts a duration.
func (h Histogram) Add(d time.Duration) {
	_ = h.RecordValue(int64(min(max(d, 0), longest))) // it fails only for what is out of range
}

// Percentile is the duration that p percent of all do not exceed; 0 if there are none.
func (h Histogram) Percentile(p float64) time.Duration { return time.Duration(h.ValueAtPercentile(p)) }
