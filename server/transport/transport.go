package transport

import (
	"context"
	"log/slog"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/server/reply"
)

// Options configure a Transport. All but IdleTimeout, Loops and Ring are required.
type Options struct {
	MaxConns     int           // maximum number of connections
	MaxWaiting   int           // maximum number of late replies of a connection
	MaxHeld      int           // limit for the unread replies of a client
	StallTimeout time.Duration // how long a client may stall inside a request or a reply
	IdleTimeout  time.Duration // how long a client may send nothing; 0 is unlimited
	Loops        int           // event loops; 0 gives each connection a goroutine
	Ring         bool          // the loops use io_uring where the kernel allows it
	Budget       *reply.Budget // limits the memory that all connections keep
	Logger       *slog.Logger
	Admission
}

// Transport serves the connections that clients open to some listeners.
type Transport struct {
	Options
	Counters *Counters

	ctx       context.Context // ends when the server stops
	host      Host
	listeners []net.Listener
	loops     *loops // nil if each connection has a goroutine
	noRing    sync.Once
	logs      [logKinds]LogLimit
	computing chan struct{} // an element for each handshake that has a turn

	serving sync.WaitGroup // connections

	mu      sync.Mutex // see Host.Connected for calls under this lock
	conns   map[conn]struct{}
	origins map[netip.Addr]int // see Admission.origin
	streams int
	looked  int64 // see closeStalled
	refuses bool  // no new connections are accepted
}

// Counters are those of all connections. They have their own cache line, because all threads
// write to them.
type Counters struct {
	Accepted     atomic.Uint64
	Rejected     atomic.Uint64 // above MaxConns
	Stalled      atomic.Uint64 // closed in the middle of a request or a reply
	Crowded      atomic.Uint64 // closed because all connections kept too much
	Idle         atomic.Uint64 // closed because the client sent nothing
	Yields       atomic.Uint64 // turns that ended before the connection's requests did
	BytesRead    atomic.Uint64
	BytesWritten atomic.Uint64

	RejectedByAddress atomic.Uint64 // above MaxPerAddress
	Handshakes        atomic.Uint64 // TLS handshakes that succeeded
	HandshakeFailures atomic.Uint64 // and that failed, also because the port has no TLS
	HandshakeTimeouts atomic.Uint64 // closed because handshake and login took too long
	PlaintextAccepted atomic.Uint64 // clients without TLS on a port that allows both
	PlaintextRejected atomic.Uint64 // and on a port that requires TLS
	LoginOverflows    atomic.Uint64 // closed for too many replies before the login
	Shed              atomic.Uint64 // overdue reads that handlers rejected
}

// conn is a connection of either transport. Any thread may call its methods.
type conn interface {
	stop() // reply to the received requests, then close
	kill() // close at once
	load() (waiting, held int)
	writes() bool // replies are still to be written
	common() *connState
}

// New prepares to serve the listeners, and closes them if it fails. ctx ends when the host
// stops; after that, the end of a connection is not logged.
func New(ctx context.Context, host Host, listeners []net.Listener, o Options) (*Transport, error) {
	t := &Transport{Options: o, Counters: new(Counters), ctx: ctx, host: host, listeners: listeners, conns: make(map[conn]struct{})}
	t.origins, t.computing = make(map[netip.Addr]int), make(chan struct{}, handshakeTurns())
	if o.Loops > 0 {
		var err error
		if t.loops, err = startLoops(t, o.Loops); err != nil {
			closeAll(listeners)
			return nil, err
		}
	}
	return t, nil
}

// Serve accepts connections until Refuse is called and the context has ended.
func (t *Transport) Serve() {
	t.Budget.Contended = t.closeStalled
	if t.loops != nil {
		t.loops.serve()
	}
	var accepting sync.WaitGroup
	for _, ln := range t.listeners {
		if t.loops == nil || t.secures(ln) {
			accepting.Go(func() { t.acceptAll(ln) })
		}
	}
	accepting.Wait()
	if t.loops != nil {
		<-t.ctx.Done()
	}
}

// Refuse stops listening and accepts no more connections.
func (t *Transport) Refuse() {
	t.mu.Lock()
	t.refuses = true
	t.mu.Unlock()
	closeAll(t.listeners)
	if t.loops != nil {
		t.loops.refuse()
	}
}

// Drain closes all connections, admits no new ones, and returns when they are closed. They first
// write their replies, until ctx ends. Drain returns how many clients had not read theirs then.
func (t *Transport) Drain(ctx context.Context) (unread int) {
	t.mu.Lock()
	t.refuses = true
	for c := range t.conns {
		c.stop()
	}
	t.changed()
	t.mu.Unlock()
	done := make(chan struct{})
	go func() { t.serving.Wait(); close(done) }()
	select {
	case <-done:
	case <-ctx.Done():
		t.mu.Lock()
		for c := range t.conns {
			if c.writes() {
				unread++
			}
			c.kill()
		}
		t.mu.Unlock()
		<-done
	}
	return unread
}

// Close ends the event loops. It is called after Drain, when no thread can fill a slot any
// more.
func (t *Transport) Close() {
	if t.loops != nil {
		t.loops.stop()
	}
}

// Info describes an open connection.
type Info struct {
	Handler Handler
	Waiting int // replies that wait
	Held    int // bytes of replies that are kept
	Stream  bool
}

// Conns lists the open connections. The lock is held only to copy the list.
func (t *Transport) Conns() []Info {
	t.mu.Lock()
	conns := make([]conn, 0, len(t.conns))
	list := make([]Info, 0, len(t.conns))
	for c := range t.conns {
		if c.common().handler == nil {
			continue // in its handshake
		}
		conns = append(conns, c)
		list = append(list, Info{Handler: c.common().handler, Stream: c.common().stream})
	}
	t.mu.Unlock()
	for i, c := range conns {
		list[i].Waiting, list[i].Held = c.load()
	}
	return list
}

// Open returns the number of connections.
func (t *Transport) Open() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.conns)
}

// replace replaces a connection that changes its transport.
func (t *Transport) replace(old, now conn) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.conns, old)
	t.conns[now] = struct{}{}
}

// streaming records that the connection is a stream from now on.
func (t *Transport) streaming(c *connState) {
	t.mu.Lock()
	defer t.mu.Unlock()
	c.stream = true
	t.streams++
	t.changed()
}

func (t *Transport) changed() { t.host.Connected(len(t.conns), t.streams) }
