package peer

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/leasecache/leasecache/internal/test/process"
	"github.com/leasecache/leasecache/shard"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// member returns the hello of a node of the cluster.
func member(node string) Hello {
	return Hello{Cluster: "6f1c", Incarnation: 1, Node: node, Birth: "birth-of-" + node}
}

func hello(node string) func() Hello { return func() Hello { return member(node) } }

func at(l *Listener) func(string) (string, bool) {
	return func(string) (string, bool) { return l.Addr().String(), true }
}

// quick completes a Config, and shortens all times.
func quick(cfg Config) Config {
	cfg.CheckName = shard.CheckName
	cfg.times = times{
		dial: time.Second, handshake: 300 * time.Millisecond, write: 300 * time.Millisecond,
		ping: 100 * time.Millisecond, silence: 300 * time.Millisecond, idle: 10 * time.Second,
		frame: 200 * time.Millisecond, backoff: 10 * time.Millisecond, backoffTo: 50 * time.Millisecond,
		tick: 10 * time.Millisecond,
	}
	return cfg
}

func listenTCP(t testing.TB) net.Listener {
	ln, err := net.Listen("tcp", process.ReserveAddr(t))
	require.NoError(t, err)
	return ln
}

func serve(t testing.TB, cfg Config, h Handler) *Listener {
	return serveOn(t, listenTCP(t), cfg, h)
}

func serveOn(t testing.TB, ln net.Listener, cfg Config, h Handler) *Listener {
	cfg.CheckName = shard.CheckName
	l := Listen(ln, cfg)
	ended := make(chan error, 1)
	go func() { ended <- l.Serve(h) }()
	t.Cleanup(func() {
		_ = l.Close()
		require.NoError(t, <-ended)
	})
	return l
}

// submitting is held while call submits a request, and pool's connections wait for it before they dial. Otherwise
// a connection could fail first, and Call would return the error that the tests expect in Done.
var submitting sync.Mutex

func pool(t testing.TB, cfg Config) *Pool {
	address := cfg.Address
	cfg.Address = func(node string) (string, bool) {
		submitting.Lock()
		submitting.Unlock() //lint:ignore SA2001 only waits
		return address(node)
	}
	cfg.CheckName = shard.CheckName
	p := NewPool(cfg)
	t.Cleanup(p.Close)
	return p
}

// callResult has the arguments of Done.
type callResult struct {
	reply string
	sent  bool
	err   error
}

type waiter chan callResult

func (w waiter) done(reply []byte, sent bool, err error) { w <- callResult{string(reply), sent, err} }

func (w waiter) get(t testing.TB) callResult {
	t.Helper()
	select {
	case o := <-w:
		return o
	case <-time.After(time.Minute):
		require.Fail(t, "the call never ended")
		return callResult{}
	}
}

func call(p *Pool, node, payload string, timeout time.Duration) (waiter, error) {
	submitting.Lock()
	defer submitting.Unlock()
	w := make(waiter, 1)
	err := p.Call(Call{Node: node, Kind: KindRequest, Deadline: time.Now().Add(timeout), Payload: [][]byte{[]byte(payload)}, Done: w.done})
	return w, err
}

func ask(t testing.TB, p *Pool, payload string) callResult {
	t.Helper()
	w, err := call(p, "n2", payload, 5*time.Second)
	require.NoError(t, err)
	return w.get(t)
}

// script serves each request with a function, and closes a channel when it is closed.
type script struct {
	serve  func(Request, Reply)
	closed chan struct{}
}

func (s *script) Serve(q Request, r Reply) { s.serve(q, r) }
func (s *script) Close() {
	if s.closed != nil {
		close(s.closed)
	}
}

func serveWith(f func(Request, Reply)) Handler {
	return func(Hello) Conversation { return &script{serve: f} }
}

func echo(q Request, r Reply) { r.Send([]byte("re "), q.Payload) }

// rawClient returns a connection after the handshake, for raw bytes.
func rawClient(t testing.TB, l *Listener, h Hello) net.Conn {
	t.Helper()
	cfg := Config{CheckName: shard.CheckName, Hello: func() Hello { return h }}.withDefaults()
	nc, _, err := cfg.connect(t.Context(), l.Addr().String(), peerFrames, "", connID{})
	require.NoError(t, err)
	t.Cleanup(func() { _ = nc.Close() })
	return nc
}

// fakeListener does the handshake and then calls act with each connection.
func fakeListener(t testing.TB, act func(nc net.Conn)) func(string) (string, bool) {
	ln := listenTCP(t)
	var wg sync.WaitGroup
	wg.Go(func() {
		for {
			nc, err := ln.Accept()
			if err != nil {
				return
			}
			wg.Go(func() {
				defer func() { _ = nc.Close() }()
				cfg := quick(Config{Hello: hello("n2")}).withDefaults()
				var first [1]byte
				if _, err := nc.Read(first[:]); err != nil {
					return
				}
				if _, err := acceptHandshake(nc, &cfg, first[0], noClock, noOrder); err == nil {
					act(nc)
				}
			})
		}
	})
	t.Cleanup(func() {
		_ = ln.Close()
		wg.Wait()
	})
	return func(string) (string, bool) { return ln.Addr().String(), true }
}

func noClock() int64       { return 0 }
func noOrder(connID) error { return nil }

// lane returns the current connection for a node's calls.
func (p *Pool) lane(node string, i int) *conn { return (*p.lanes.Load())[node][i].cur.Load() }

// pipeDial returns one connection and then errors.
func pipeDial(nc net.Conn) func(context.Context, string) (net.Conn, error) {
	var once sync.Once
	return func(context.Context, string) (net.Conn, error) {
		err := errors.New("no more")
		once.Do(func() { err = nil })
		return nc, err
	}
}

// logBuffer is a log that tests read.
type logBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (s *logBuffer) Write(b []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.b.Write(b)
}

func (s *logBuffer) String() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.b.String()
}

func (s *logBuffer) logger() *slog.Logger { return slog.New(slog.NewTextHandler(s, nil)) }
