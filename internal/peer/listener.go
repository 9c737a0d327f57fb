package peer

import (
	"errors"
	"io"
	"math"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/leasecache/leasecache/internal/access"
	"github.com/leasecache/leasecache/internal/certs"
	"github.com/leasecache/leasecache/internal/loglimit"
)

// Listener is a node's cluster port.
type Listener struct {
	ln    net.Listener
	cfg   Config
	raft  *raftListener
	born  time.Time
	done  chan struct{}
	turns laneOrder
	wg    sync.WaitGroup

	mu struct {
		sync.Mutex
		closed bool
		conns  map[net.Conn]*inbound // nil until the handshake is done
	}
	strangers access.Crowd // connections before the end of their handshake
	refusals  *loglimit.Keyed
}

// maxStrangers limits the connections that have not shown yet that they are from a node. Otherwise anybody who reaches the
// port could take all of MaxConns, or the files of the process. One address may have all, as the nodes of one machine do.
const maxStrangers = 256

// Listen returns the cluster port on a net.Listener. It accepts nothing before Serve.
func Listen(ln net.Listener, cfg Config) *Listener {
	l := &Listener{ln: ln, cfg: cfg.withDefaults(), born: time.Now(), refusals: newRefusalLog(), done: make(chan struct{})}
	l.raft = &raftListener{l: l, conns: make(chan net.Conn), done: make(chan struct{})}
	l.mu.conns = map[net.Conn]*inbound{}
	l.strangers.Max, l.strangers.MaxPerAddress = maxStrangers, math.MaxInt
	return l
}

// clock is the time for deadlines of requests; it is never 0.
func (l *Listener) clock() int64 { return int64(time.Since(l.born)) + 1 }

// timeOf is the reverse of clock. It returns the zero time for 0.
func (l *Listener) timeOf(reading int64) time.Time {
	if reading == 0 {
		return time.Time{}
	}
	return l.born.Add(time.Duration(reading - 1))
}

// Addr is the address on which it listens.
func (l *Listener) Addr() net.Addr { return l.ln.Addr() }

// Raft returns the listener for raft streams, which have done the handshake. Closing it, or not
// accepting from it, does not affect the rest of the port.
func (l *Listener) Raft() net.Listener { return l.raft }

// Serve accepts connections until Close, then returns nil.
func (l *Listener) Serve(h Handler) error {
	if !l.spawn(func() { l.watch() }) {
		return nil
	}
	var pause time.Duration
	for {
		nc, err := l.ln.Accept()
		if err != nil {
			if l.isClosed() {
				return nil
			}
			if errors.Is(err, net.ErrClosed) {
				return err
			}
			// Probably out of file descriptors: retry when others have closed.
			pause = min(max(2*pause, 5*time.Millisecond), time.Second)
			if omitted, ok := l.refusals.Allow("", err.Error(), time.Now()); ok {
				l.cfg.Log.Warn("cannot accept a connection on the cluster port; retrying", "error", err, omitted)
			}
			select {
			case <-time.After(pause):
			case <-l.done:
				return nil
			}
			continue
		}
		pause = 0
		if !l.track(nc) {
			l.refused(nc, errTooManyConns)
			_ = nc.Close()
			continue
		}
		if excess := l.strangers.Add(nc); excess != nil {
			l.refused(excess, errTooManyStrangers)
			_ = excess.Close()
			l.untrack(excess) // its goroutine may not run for a while
		}
		if !l.spawn(func() { l.serve(nc, h) }) {
			_ = nc.Close()
		}
	}
}

// spawn runs f in a goroutine that Close waits for. It returns false after Close.
func (l *Listener) spawn(f func()) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.closed {
		return false
	}
	l.wg.Go(f)
	return true
}

// track registers a connection for Close, unless there are too many.
func (l *Listener) track(nc net.Conn) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.closed || len(l.mu.conns) >= l.cfg.MaxConns {
		return false
	}
	l.mu.conns[nc] = nil
	return true
}

func (l *Listener) untrack(nc net.Conn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.mu.conns, nc)
}

func (l *Listener) isClosed() bool {
	select {
	case <-l.done:
		return true
	default:
		return false
	}
}

// Close stops listening, closes the accepted connections except raft streams that were passed
// on, and waits until every Conversation is closed. A Conversation must not call it.
func (l *Listener) Close() error {
	l.mu.Lock()
	if l.mu.closed {
		l.mu.Unlock()
		l.wg.Wait()
		return nil
	}
	l.mu.closed = true
	close(l.done)
	for nc, c := range l.mu.conns {
		_ = nc.Close()
		if c != nil {
			c.end()
		}
	}
	l.mu.Unlock()
	err := l.ln.Close()
	l.wg.Wait()
	return err
}

var (
	errTooManyConns     = errors.New("too many connections to the cluster port")
	errTooManyStrangers = errors.New("too many connections to the cluster port have not finished their handshake")
)

// wrongPort is the reply to a cache client that connects to the cluster port.
const wrongPort = "CLIENT_ERROR this is the port between nodes: clients use the address of --listen\r\n"

// needsTLS is the reply to a connection without TLS, if the port requires it.
const needsTLS = "CLIENT_ERROR TLS required on the port between nodes\r\n"

// reject replies with a line, if there is one, and reads on for a moment: closing a connection with
// unread bytes resets it, and the reply would be lost.
func reject(nc net.Conn, line string) {
	_ = nc.SetDeadline(time.Now().Add(200 * time.Millisecond))
	if _, err := io.WriteString(nc, line); err == nil {
		_, _ = io.CopyN(io.Discard, nc, 4<<10)
	}
}

// secure returns the connection that takes the place of an accepted one, and whether to serve it.
func (l *Listener) secure(raw net.Conn) (net.Conn, bool) {
	if l.cfg.TLS == nil {
		return raw, true
	}
	nc, err := l.cfg.TLS.Accept(raw)
	switch {
	case err == nil:
		l.mu.Lock()
		defer l.mu.Unlock()
		delete(l.mu.conns, raw)
		l.mu.conns[nc] = nil
		return nc, true
	case errors.Is(err, certs.ErrDone), errors.Is(err, net.ErrClosed):
	case errors.Is(err, certs.ErrPlaintext):
		l.refused(raw, err)
		reject(raw, needsTLS)
	default:
		l.refused(raw, err)
		reject(raw, "") // the reply was an alert
	}
	return raw, false
}

// serve handles one connection.
func (l *Listener) serve(nc net.Conn, h Handler) {
	raw, delivered := nc, false
	defer func() {
		l.strangers.Remove(raw)
		l.untrack(nc)
		if !delivered {
			_ = nc.Close()
		}
	}()
	if nc.SetDeadline(time.Now().Add(l.cfg.times.handshake)) != nil {
		return
	}
	nc, ok := l.secure(nc)
	if !ok {
		return
	}
	var first [1]byte
	if _, err := io.ReadFull(nc, first[:]); err != nil {
		return
	}
	stream := first[0]
	if stream != raftStream && stream != peerFrames {
		reject(nc, wrongPort)
		return
	}
	if stream == raftStream && l.cfg.BeforeRaft != nil {
		l.cfg.BeforeRaft()
	}
	var t *laneTurn
	from, err := acceptHandshake(nc, &l.cfg, stream, l.clock, func(of connID) (err error) {
		t, err = l.turns.begin(of, nc)
		return err
	})
	if t != nil {
		defer t.finish()
	}
	if errors.Is(err, errForeign) {
		reject(nc, wrongPort)
	}
	if err != nil {
		if !errors.Is(err, errNewerConn) && !reachedItself(from, err) {
			l.refused(nc, err)
		}
		return
	}
	l.strangers.Remove(raw)
	if stream == raftStream {
		delivered = l.raft.deliver(nc)
		return
	}
	newInbound(l, nc, from).run(h, t)
}

// reachedItself reports whether this node has dialled its own address, which --join may have.
func reachedItself(from Hello, err error) bool {
	r, ok := errors.AsType[*Refusal](err)
	return ok && r.Reason == SameNode && from.conn.number == thisProcess
}

// refused logs a refusal at most once a minute for each host and reason, as a refused node retries
// every second.
func (l *Listener) refused(nc net.Conn, err error) {
	if l.isClosed() {
		return
	}
	host, _, e := net.SplitHostPort(nc.RemoteAddr().String())
	if e != nil {
		host = nc.RemoteAddr().String()
	}
	// Without the port, which is another one for each connection.
	text := strings.ReplaceAll(err.Error(), nc.RemoteAddr().String(), host)
	text = text[:min(len(text), maxRefusalText)]
	if omitted, ok := l.refusals.Allow(host, text, time.Now()); ok {
		l.cfg.Log.Warn("rejected a connection from another node", "from", host, "error", text, omitted)
	}
}

// raftListener is a net.Listener whose connections come from a Listener.
type raftListener struct {
	l     *Listener
	conns chan net.Conn
	once  sync.Once
	done  chan struct{}
}

// deliver passes a stream to Accept. It returns false if Accept does not take it in time.
func (r *raftListener) deliver(nc net.Conn) bool {
	late := time.NewTimer(r.l.cfg.times.handshake)
	defer late.Stop()
	select {
	case r.conns <- nc:
		return true
	case <-late.C:
	case <-r.done:
	case <-r.l.done:
	}
	return false
}

func (r *raftListener) Accept() (net.Conn, error) {
	select {
	case nc := <-r.conns:
		return nc, nil
	case <-r.done:
	case <-r.l.done:
	}
	return nil, &net.OpError{Op: "accept", Net: "tcp", Addr: r.Addr(), Err: net.ErrClosed}
}

func (r *raftListener) Close() error {
	r.once.Do(func() { close(r.done) })
	return nil
}

func (r *raftListener) Addr() net.Addr { return r.l.Addr() }
