package transport

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"os"
	"runtime"
	"syscall"
	"time"

	"github.com/leasecache/leasecache/server/reply"
)

// handshake is a new connection of a port with TLS. It has a goroutine and no handler. After the TLS
// handshake, or the first bytes of a client without TLS, a connection of either transport replaces it.
//
// A handshake costs as much CPU time as thousands of requests, so only a few compute at a time.
// They do not hold their turn while they wait for the client, or slow clients could take all turns.
type handshake struct {
	connState
	net.Conn
	ctx    context.Context // ends when the connection is stopped
	cancel context.CancelFunc

	deadline time.Time // zero for none
	buf      []byte
	ahead    []byte // the part of buf that TLS has not read
	received int
	turn     time.Time // when its turn began; zero without one
}

var _ conn = (*handshake)(nil)

// The first two bytes from a TLS client. No request begins with them.
const (
	handshakeRecord = 0x16
	versionMajor    = 3
)

const (
	// maxHandshake limits the bytes of a client's handshake, with its certificates.
	maxHandshake = 64 << 10
	// lingerTime is how long a rejected client gets to read the reason.
	lingerTime = time.Second

	processorsPerTurn = 4
	// A timer cannot wait for less than leastRest. A turn longer than mostRest was probably interrupted.
	leastRest, mostRest = 100 * time.Microsecond, 2 * time.Millisecond

	needsTLS = "CLIENT_ERROR TLS required on this port; switch it on in the client\r\n"
)

var (
	errPlaintext      = errors.New("the client does not speak TLS")
	errLargeHandshake = errors.New("the client's handshake is larger than 64 KiB")
)

// handshakeTurns returns how many handshakes may compute at a time.
func handshakeTurns() int { return max(1, runtime.GOMAXPROCS(0)/processorsPerTurn) }

func newHandshake(t *Transport, nc net.Conn) *handshake {
	h := &handshake{connState: newConnState(t, nc.RemoteAddr()), Conn: nc}
	h.ctx, h.cancel = context.WithCancel(context.Background())
	if t.HandshakeTimeout > 0 {
		h.deadline = h.probation.accepted.Add(t.HandshakeTimeout)
	}
	return h
}

func (h *handshake) stop()                     { h.kill() }
func (h *handshake) kill()                     { h.cancel(); _ = h.Close() }
func (h *handshake) load() (waiting, held int) { return 0, 0 }
func (h *handshake) writes() bool              { return false }

// serve runs until the connection is rejected or replaced.
func (h *handshake) serve() {
	secure, err := h.negotiate()
	if err == nil {
		err = h.SetDeadline(time.Time{})
	}
	switch {
	case err != nil:
	case h.t.loops != nil:
		err = h.t.loops.adopt(h, secure)
	default:
		h.continueInGoroutine(secure)
	}
	if err != nil {
		h.reject(err)
		h.kill()
		h.t.forget(h)
	}
}

// negotiate returns the TLS connection, or nil if the client is served without TLS.
func (h *handshake) negotiate() (*tlsConn, error) {
	if err := h.SetDeadline(h.deadline); err != nil {
		return nil, err
	}
	h.buf = make([]byte, reply.FirstBuffer)
	switch err := h.receive(); {
	case h.t.Plaintext && errors.Is(err, os.ErrDeadlineExceeded):
		return nil, nil // a pool may open a connection long before its first request
	case err != nil:
		return nil, err
	case h.ahead[0] != handshakeRecord && h.t.Plaintext:
		return nil, nil
	case h.ahead[0] != handshakeRecord:
		return nil, errPlaintext
	}
	defer h.endTurn()
	secure := newTLSConn(h, h.t.TLS)
	return secure, secure.Handshake()
}

// receive waits for more bytes from the client.
func (h *handshake) receive() error {
	if h.received >= maxHandshake {
		return errLargeHandshake
	}
	n, err := h.Conn.Read(h.buf)
	h.ahead = h.buf[:n]
	h.received += n
	return err
}

// Read returns with a turn, in which TLS handles the bytes.
func (h *handshake) Read(b []byte) (int, error) {
	if len(h.ahead) == 0 {
		h.endTurn()
		if err := h.receive(); err != nil {
			return 0, err
		}
	}
	if err := h.awaitTurn(); err != nil {
		return 0, err
	}
	n := copy(b, h.ahead)
	h.ahead = h.ahead[n:]
	return n, nil
}

// Write ends the turn: TLS writes when it has computed its answer.
func (h *handshake) Write(b []byte) (int, error) {
	h.endTurn()
	return h.Conn.Write(b)
}

func (h *handshake) awaitTurn() error {
	if !h.turn.IsZero() {
		return nil
	}
	var expired <-chan time.Time
	if !h.deadline.IsZero() {
		expired = time.After(time.Until(h.deadline))
	}
	select {
	case h.t.computing <- struct{}{}:
		runtime.Gosched() // it wakes another thread for Go's poller, in which the quiet loops wait; see loop.pace
		h.turn = time.Now()
		return nil
	case <-expired:
		return os.ErrDeadlineExceeded
	case <-h.ctx.Done():
		return net.ErrClosed
	}
}

// endTurn passes the turn on. With few processors one turn is too large a share of them, so it first
// rests for as long as it has computed.
func (h *handshake) endTurn() {
	if h.turn.IsZero() {
		return
	}
	took := time.Since(h.turn)
	h.turn = time.Time{}
	if runtime.GOMAXPROCS(0) >= processorsPerTurn || took < leastRest {
		<-h.t.computing
		return
	}
	time.AfterFunc(min(took, mostRest), func() { <-h.t.computing })
}

func (h *handshake) continueInGoroutine(secure *tlsConn) {
	w := &wire{Conn: h.Conn, in: h.ahead, patience: h.t.StallTimeout}
	var nc net.Conn = w
	if secure != nil {
		secure.wire = *w
		nc, w = secure, &secure.wire
	}
	c := newGoroutineConn(h.t, nc)
	c.wire = w
	c.queue.SetSocket(h.Conn)
	h.become(c, secure)
	go c.serve()
}

// become replaces the handshake with a connection that is not being served yet.
func (h *handshake) become(c conn, secure *tlsConn) {
	s := c.common()
	s.probation, s.tls = h.probation, secure
	s.handler.Opened()
	if secure != nil {
		h.t.Counters.Handshakes.Add(1)
		s.handler.Secured(secure.ConnectionState())
	} else {
		h.t.Counters.PlaintextAccepted.Add(1)
	}
	h.t.replace(h, c)
	if h.ctx.Err() != nil {
		c.kill() // h was stopped during the change
	}
}

// reject counts and logs why the connection is not served.
func (h *handshake) reject(err error) {
	switch {
	case h.ctx.Err() != nil:
	case h.received == 0 && (errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET)):
		// A load balancer checks that the port is open.
	case errors.Is(err, os.ErrDeadlineExceeded):
		h.handshakeTimedOut("TLS handshake")
	case errors.Is(err, errPlaintext):
		h.t.Counters.PlaintextRejected.Add(1)
		h.limited(logPlaintext, slog.LevelWarn, "connection closed: the client does not speak TLS; switch it on in the client, or allow both with --tls-mode accept")
		_, _ = io.WriteString(h.Conn, needsTLS) // the client may be gone
		h.linger()
	default:
		h.t.Counters.HandshakeFailures.Add(1)
		h.limited(logHandshake, slog.LevelWarn, "connection closed: the TLS handshake failed", "error", err)
		h.linger()
	}
}

// linger discards the client's input for a moment. Closing a socket with unread input resets the
// connection, and the client would report that instead of the reason.
func (h *handshake) linger() {
	if tcp, ok := h.Conn.(*net.TCPConn); ok && tcp.CloseWrite() == nil && tcp.SetReadDeadline(time.Now().Add(lingerTime)) == nil {
		_, _ = io.CopyN(io.Discard, tcp, maxHandshake)
	}
}
