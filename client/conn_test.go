package client

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client/internal/conn"
	"github.com/leasecache/leasecache/internal/test/process"
)

// echo answers every read with its own key.
func echo(q query) (string, bool) {
	if q.verb == "lg" {
		return va("value of "+q.key, "f0"), true
	}
	if q.verb == "lease-get" {
		return q.each(func(key string) string { return value(key, "value of "+key) }), true
	}
	return "", false
}

func TestRepliesNeverMix(t *testing.T) {
	f := newFake(t)
	f.handle(echo)
	c := f.client(func(o *Options) { o.PoolSize = 2 })
	var wg sync.WaitGroup
	for g := range 32 {
		wg.Go(func() {
			for i := range 200 {
				ctx, cancel := context.WithCancel(t.Context())
				if rand.IntN(4) == 0 { // cancel at a random time
					time.AfterFunc(time.Duration(rand.IntN(300))*time.Microsecond, cancel)
				}
				key := fmt.Sprintf("key:%d:%d", g, i)
				res, err := c.GetWithLease(ctx, key, LeaseOptions{})
				if err == nil && string(res.Value) != "value of "+key {
					t.Errorf("%s has %q", key, res.Value)
				}
				if err != nil && !errors.Is(err, context.Canceled) {
					t.Errorf("%s: %v", key, err)
				}
				cancel()
			}
		})
	}
	wg.Wait()
	require.LessOrEqual(t, c.Stats().Dials, uint64(2), "a cancelled request must not cost a connection")
}

func TestReplyToCancelledRequestIsDropped(t *testing.T) {
	f := newFake(t)
	release := make(chan struct{})
	f.handle(func(q query) (string, bool) {
		if q.key == "slow" {
			<-release
		}
		return echo(q)
	})
	c := f.client()
	ctx, cancel := context.WithCancel(t.Context())
	slow := make(chan error)
	go func() {
		_, err := c.GetWithLease(ctx, "slow", LeaseOptions{})
		slow <- err
	}()
	f.eventually("lg", 1)
	cancel()
	err := <-slow
	require.ErrorIs(t, err, context.Canceled)
	require.NotErrorIs(t, err, ErrUnavailable)
	var te *TransportError
	require.ErrorAs(t, err, &te)
	require.True(t, te.Sent)

	time.AfterFunc(10*time.Millisecond, func() { close(release) })
	res, err := c.GetWithLease(testCtx(t), "fast", LeaseOptions{})
	require.NoError(t, err)
	require.Equal(t, "value of fast", string(res.Value))
	require.Equal(t, uint64(1), c.Stats().Dials)
}

// largeWrites reports when a write of a large value begins.
type largeWrites struct {
	net.Conn
	begun chan<- struct{}
}

func (w largeWrites) Write(b []byte) (int, error) {
	if len(b) > 1<<20 {
		w.begun <- struct{}{}
	}
	return w.Conn.Write(b)
}

func TestAbandonedFillOwnsItsBytes(t *testing.T) {
	f := newFake(t)
	release := make(chan struct{})
	f.handle(func(q query) (string, bool) {
		if q.verb == "lg" {
			<-release
		}
		return "", false
	})
	f.on("lg", "EN")
	writing := make(chan struct{}, 1)
	c := f.client(func(o *Options) {
		o.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
			nc, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
			return largeWrites{nc, writing}, err
		}
	})
	go func() { _, _ = c.Peek(context.WithoutCancel(t.Context()), "blocker") }()
	f.eventually("lg", 1)

	value := []byte(strings.Repeat("old!", 1<<18)) // more than the sockets hold
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error)
	go func() { done <- c.SetIfLeaseValid(ctx, "k", value, Lease{Token: 1}, FillOptions{}) }()
	<-writing
	cancel()
	require.ErrorIs(t, <-done, context.Canceled)
	for i := range value {
		value[i] = 'X'
	}
	close(release)
	require.NotContains(t, f.eventually("ls", 1)[0].body, "X")
}

func TestTransportErrorSent(t *testing.T) {
	f := newFake(t)
	f.on("lg", hangUp)
	c := f.client()
	_, err := c.GetWithLease(testCtx(t), "k", LeaseOptions{})
	var te *TransportError
	require.ErrorAs(t, err, &te)
	require.True(t, te.Sent)
	require.ErrorIs(t, err, ErrUnavailable)

	f.stop()
	require.Eventually(t, func() bool {
		_, err = c.GetWithLease(testCtx(t), "k", LeaseOptions{})
		return errors.As(err, &te) && !te.Sent
	}, time.Minute, time.Millisecond)
	require.ErrorIs(t, err, ErrUnavailable)
}

func TestAllRequestsOfConnectionFail(t *testing.T) {
	f := newFake(t)
	var n int
	f.handle(func(q query) (string, bool) {
		if n++; n == 3 {
			return hangUp, true
		}
		return silent, true
	})
	c := f.client()
	errs := make(chan error)
	for i := range 3 {
		go func() {
			_, err := c.GetWithLease(context.WithoutCancel(t.Context()), fmt.Sprint("k", i), LeaseOptions{})
			errs <- err
		}()
	}
	for range 3 {
		var te *TransportError
		require.ErrorAs(t, <-errs, &te)
		require.True(t, te.Sent)
	}
}

func TestClosedIdleConnectionIsReplaced(t *testing.T) {
	f := newFake(t)
	f.handle(echo)
	c := f.client()
	_, err := c.GetWithLease(testCtx(t), "a", LeaseOptions{})
	require.NoError(t, err)
	f.hangUpAll()
	require.Eventually(t, func() bool { return only(c).Reads.LeastLoaded() == nil }, time.Minute, time.Millisecond)
	_, err = c.GetWithLease(testCtx(t), "b", LeaseOptions{})
	require.NoError(t, err)
	require.Equal(t, uint64(2), c.Stats().Dials)
}

func TestSilentServer(t *testing.T) {
	t.Parallel()
	f := newFake(t)
	f.on("lg", silent)
	c := f.client(func(o *Options) { o.RequestTimeout = 20 * time.Millisecond; o.StallTimeout = 2 * time.Second })
	_, err := c.GetWithLease(t.Context(), "k", LeaseOptions{})
	require.ErrorIs(t, err, os.ErrDeadlineExceeded)
	require.NotNil(t, only(c).Reads.LeastLoaded(), "a late reply does not end the connection")

	start := time.Now()
	_, err = c.GetWithLease(testCtx(t), "k", LeaseOptions{}) // has a longer deadline of its own
	require.ErrorIs(t, err, ErrUnavailable)
	require.ErrorContains(t, err, "stopped replying")
	require.Less(t, time.Since(start), 20*time.Second)
	require.Nil(t, only(c).Reads.LeastLoaded())
}

func TestSilentServerDoesNotGrowMemory(t *testing.T) {
	f := newFake(t)
	f.handle(echo)
	c := f.client(func(o *Options) { o.RequestTimeout = time.Minute })
	_, err := c.GetWithLease(t.Context(), "k", LeaseOptions{})
	require.NoError(t, err)
	f.handle(func(query) (string, bool) { return silent, true })
	on := only(c).Reads.LeastLoaded()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	for range 2 * conn.MaxPending {
		require.Nil(t, c.router.MapAt(ctx, on)) // a request on this connection
	}
	require.LessOrEqual(t, on.Load(), conn.MaxPending)
}

// TestSchedule_U13_ParkedReadsDoNotDelayOthers: parked reads use separate connections.
func TestSchedule_U13_ParkedReadsDoNotDelayOthers(t *testing.T) {
	f := newFake(t)
	release := make(chan struct{})
	f.handle(func(q query) (string, bool) {
		if q.has("w") {
			<-release
		}
		return echo(q)
	})
	c := f.client()
	parked := make(chan error)
	go func() {
		_, err := c.GetWithLease(context.WithoutCancel(t.Context()), "hot", LeaseOptions{Wait: 5 * time.Second})
		parked <- err
	}()
	f.eventually("lg", 1)
	for range 10 {
		_, err := c.GetWithLease(testCtx(t), "other", LeaseOptions{})
		require.NoError(t, err)
	}
	close(release)
	require.NoError(t, <-parked)
}

func TestParkedReadsUseSeveralConnections(t *testing.T) {
	f := newFake(t)
	release := make(chan struct{})
	f.handle(func(q query) (string, bool) {
		<-release
		return echo(q)
	})
	c := f.client(func(o *Options) { o.WaitConns = 3 })
	var wg sync.WaitGroup
	for i := range 9 {
		wg.Go(func() {
			res, err := c.GetWithLease(context.WithoutCancel(t.Context()), fmt.Sprint(i), LeaseOptions{Wait: time.Second})
			if err != nil || string(res.Value) != fmt.Sprint("value of ", i) {
				t.Errorf("%v %v", res, err)
			}
		})
		if i < 3 {
			f.eventually("lg", i+1)
		}
	}
	close(release)
	wg.Wait()
	conns := make(map[int]bool)
	for _, q := range f.seen("lg") {
		if q.has("w") {
			conns[q.conn] = true
		}
	}
	require.Len(t, conns, 3)
}

func TestOrphanedLeaseIsReleased(t *testing.T) {
	f := newFake(t)
	release := make(chan struct{})
	f.handle(func(q query) (string, bool) {
		if q.verb == "lg" {
			<-release
		}
		return "", false
	})
	f.on("lg", "LE L77 e10000")
	c := f.client()
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error)
	go func() {
		_, err := c.GetWithLease(ctx, "k", LeaseOptions{})
		done <- err
	}()
	f.eventually("lg", 1)
	cancel()
	require.ErrorIs(t, <-done, context.Canceled)
	close(release)
	q := f.eventually("la", 1)[0]
	require.Equal(t, "k", q.key)
	token, _ := q.flag("L")
	require.Equal(t, "77", token)
}

func TestServerThatIsDown(t *testing.T) {
	f := newFake(t)
	f.handle(echo)
	addr := f.ln.Addr().String()
	f.stop()
	c := f.client()
	start := time.Now()
	for range 1000 {
		_, err := c.GetWithLease(testCtx(t), "k", LeaseOptions{})
		require.ErrorIs(t, err, ErrUnavailable)
	}
	process.CheckTime(t, time.Since(start), 3*time.Second)
	require.Less(t, c.Stats().Dials, uint64(50), "it pauses between dials")

	ln, err := net.Listen("tcp", addr)
	require.NoError(t, err)
	f2 := &fake{t: t, ln: ln, conns: make(map[int]net.Conn), answer: echo}
	f2.wg.Go(f2.accept)
	t.Cleanup(f2.stop)
	require.Eventually(t, func() bool {
		_, err := c.GetWithLease(testCtx(t), "k", LeaseOptions{})
		return err == nil
	}, time.Minute, 5*time.Millisecond)
}

func TestServerWithTooManyConnections(t *testing.T) {
	f := newFake(t)
	f.on("lg", raw+"ERROR Too many open connections\r\n")
	c := f.client()
	_, err := c.GetWithLease(testCtx(t), "k", LeaseOptions{})
	require.ErrorIs(t, err, ErrUnavailable)
	require.ErrorContains(t, err, "Too many open connections")
	require.Nil(t, only(c).Reads.LeastLoaded())
}

// TestConnectionThatEndsAtOnceSaysWhy: the connection may have ended before the first request reaches it.
func TestConnectionThatEndsAtOnceSaysWhy(t *testing.T) {
	for range 100 {
		f := newFake(t)
		f.handle(func(query) (string, bool) { return raw + "HTTP/1.1 400 Bad Request\r\n\r\n", true })
		c := f.client()
		var wg sync.WaitGroup
		for range 8 {
			wg.Go(func() {
				_, err := c.GetWithLease(testCtx(t), "k", LeaseOptions{})
				assert.ErrorIs(t, err, conn.ErrGarbage)
			})
		}
		wg.Wait()
		c.Close()
		f.stop()
	}
}

func TestBackoffAfterClosedConnections(t *testing.T) {
	f := newFake(t)
	f.on("lg", hangUp)
	c := f.client()
	for stop := time.Now().Add(300 * time.Millisecond); time.Now().Before(stop); {
		_, err := c.GetWithLease(testCtx(t), "k", LeaseOptions{})
		require.Error(t, err)
	}
	require.Less(t, c.Stats().Dials, uint64(20))
}

func TestClose(t *testing.T) {
	f := newFake(t)
	f.on("lg", silent)
	c := f.client()
	done := make(chan error)
	for _, wait := range []time.Duration{0, time.Second} {
		go func() {
			_, err := c.GetWithLease(context.WithoutCancel(t.Context()), "k", LeaseOptions{Wait: wait})
			done <- err
		}()
	}
	f.eventually("lg", 2)
	require.NoError(t, c.Close())
	require.ErrorIs(t, <-done, ErrClosed)
	require.ErrorIs(t, <-done, ErrClosed)
	_, err := c.GetWithLease(testCtx(t), "k", LeaseOptions{})
	require.ErrorIs(t, err, ErrClosed)
	_, err = c.Get(testCtx(t), "k", func(context.Context, string) (Value, error) { panic("not called") })
	require.ErrorIs(t, err, ErrClosed)
	require.NoError(t, c.Close())
}

func TestCloseWhileDialling(t *testing.T) {
	dialling := make(chan struct{})
	c, err := New(Options{Dial: func(ctx context.Context, _ string) (net.Conn, error) {
		close(dialling)
		<-ctx.Done()
		return nil, ctx.Err()
	}, DialTimeout: time.Minute})
	require.NoError(t, err)
	done := make(chan error)
	go func() {
		_, err := c.Peek(context.WithoutCancel(t.Context()), "k")
		done <- err
	}()
	<-dialling
	require.NoError(t, c.Close())
	require.Error(t, <-done)
}
