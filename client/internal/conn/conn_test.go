package conn

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/protocol"
)

// server replies to "lg KEY …" with the key as its value. It holds back the key "slow" until release is closed.
type server struct {
	net.Listener
	release chan struct{}
	mu      sync.Mutex
	conns   []net.Conn
}

func newServer(t *testing.T) *server {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	s := &server{Listener: ln, release: make(chan struct{})}
	t.Cleanup(func() { _ = ln.Close() })
	go func() {
		for nc, err := ln.Accept(); err == nil; nc, err = ln.Accept() {
			s.mu.Lock()
			s.conns = append(s.conns, nc)
			s.mu.Unlock()
			go s.serve(t.Context(), nc)
		}
	}()
	return s
}

func (s *server) serve(ctx context.Context, nc net.Conn) {
	defer nc.Close()
	for lines := bufio.NewScanner(nc); lines.Scan(); {
		words := strings.Fields(lines.Text())
		if words[1] == "slow" {
			select {
			case <-s.release:
			case <-ctx.Done():
			}
		}
		fmt.Fprintf(nc, "VA %d %s\r\n%s\r\n", len(words[1]), words[len(words)-1], words[1])
	}
}

func (s *server) hangUpAll() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, nc := range s.conns {
		_ = nc.Close()
	}
}

func newFactory() *Factory {
	f := new(Factory)
	f.Init(Config{
		Dial: func(ctx context.Context, addr string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "tcp", addr)
		},
		DialTimeout: time.Minute, StallTimeout: time.Minute, MaxValue: 100,
		NewError: func(_ string, _ bool, cause error) error { return cause },
	})
	return f
}

// connect returns a pool of one connection to s, and that connection.
func connect(t *testing.T, f *Factory, s *server) (*Pool, *Conn) {
	p := f.NewPool(t.Context(), &Outage{Log: slog.New(slog.DiscardHandler), Addr: s.Addr().String()}, 1, false, nil)
	t.Cleanup(func() { p.Close(io.EOF) })
	on, err := p.Get(t.Context(), true)
	require.NoError(t, err)
	return p, on
}

// read returns an error unless it gets the value of its key.
func read(ctx context.Context, f *Factory, on *Conn, key string) error {
	k := f.NewCall(1, time.Now(), 24*time.Hour)
	if err := k.Add(&protocol.Request{Verb: protocol.VerbLG}, []byte(key)); err != nil {
		return err
	}
	if err := on.Do(ctx, k, func() Orphan { return nil }); err != nil {
		return err
	}
	defer k.Release()
	if got := string(k.Replies[0].Value); got != key {
		return fmt.Errorf("%s has %q", key, got)
	}
	return nil
}

// readUntilAlone reads one key after another until a caller has read its reply itself.
func readUntilAlone(t *testing.T, f *Factory, on *Conn) {
	for range 100_000 {
		require.NoError(t, read(t.Context(), f, on, "k"))
		on.mu.Lock()
		n := on.mu.alone
		on.mu.Unlock()
		if n > 0 {
			return
		}
	}
	t.Fatal("the connection's own goroutine reads all replies")
}

// A caller that reads its reply itself notices the end of its context, and does not keep others from their replies.
func TestSlowReplyToLoneCaller(t *testing.T) {
	f, s := newFactory(), newServer(t)
	_, on := connect(t, f, s)
	readUntilAlone(t, f, on)
	ctx, cancel := context.WithCancel(t.Context())
	slow, fast := make(chan error), make(chan error)
	go func() { slow <- read(ctx, f, on, "slow") }()
	require.Eventually(t, func() bool { return on.Load() == 1 }, time.Minute, time.Millisecond)
	go func() { fast <- read(t.Context(), f, on, "fast") }()
	require.Eventually(t, func() bool { return on.Load() == 2 }, time.Minute, time.Millisecond)
	cancel()
	require.ErrorIs(t, <-slow, context.Canceled)
	close(s.release)
	require.NoError(t, <-fast)
	require.True(t, on.Alive())
}

// While no caller reads, the connection's own goroutine notices that the server has closed the connection.
func TestClosedConnectionOfLoneCaller(t *testing.T) {
	f, s := newFactory(), newServer(t)
	p, on := connect(t, f, s)
	readUntilAlone(t, f, on)
	s.hangUpAll()
	require.Eventually(t, func() bool { return !on.Alive() }, time.Minute, time.Millisecond)
	on, err := p.Get(t.Context(), true)
	require.NoError(t, err)
	require.NoError(t, read(t.Context(), f, on, "k"))
}

// A request that was written later than StallTimeout after its call, because the machine was busy, does not wait for a silent server
// for ever.
func TestSilenceAfterLateWrite(t *testing.T) {
	f := newFactory()
	f.StallTimeout = 20 * time.Millisecond
	_, on := connect(t, f, newServer(t))
	on.writer.Lock()
	got := make(chan error)
	go func() { got <- read(t.Context(), f, on, "slow") }()
	require.Eventually(t, func() bool {
		on.mu.Lock()
		defer on.mu.Unlock()
		return len(on.mu.pending) == 1 && time.Until(on.mu.alarm) > time.Hour // the timer has run
	}, time.Minute, time.Millisecond)
	on.writer.Unlock()
	require.ErrorIs(t, <-got, os.ErrDeadlineExceeded)
	require.False(t, on.Alive())
}

func TestACallerAfterAPauseWritesItself(t *testing.T) {
	f, s := newFactory(), newServer(t)
	_, on := connect(t, f, s)
	hasWritten := func() bool {
		on.mu.Lock()
		defer on.mu.Unlock()
		return on.mu.afterPause && on.mu.reading == byLoop
	}
	for i := range 2 * calmReplies {
		time.Sleep(2 * restTime)
		require.NoError(t, read(t.Context(), f, on, fmt.Sprint("k", i)))
		require.True(t, hasWritten())
	}

	ended, cancel := context.WithCancel(t.Context())
	time.AfterFunc(4*restTime, cancel)
	time.Sleep(2 * restTime)
	require.ErrorIs(t, read(ended, f, on, "slow"), context.Canceled)
	close(s.release)
	require.NoError(t, read(t.Context(), f, on, "next"))

	time.Sleep(2 * restTime)
	_ = read(ended, f, on, "late") // the writer may be faster than its caller's departure
	require.False(t, hasWritten(), "the context had ended")
}
