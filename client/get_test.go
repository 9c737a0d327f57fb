package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestGetHit(t *testing.T) {
	f := newFake(t)
	f.on("lg", va("v1", "f5"))
	c := f.client()
	l := &loads{}
	v, err := c.Get(testCtx(t), "k", l.load)
	require.NoError(t, err)
	require.Equal(t, Value{Data: []byte("v1"), Flags: 5, Cached: true}, v)
	require.Zero(t, l.count())
	require.Equal(t, uint64(1), c.Stats().Hits)
	require.False(t, f.seen("lg")[0].has("D"), "the client has no fencer")
	require.False(t, f.seen("lg")[0].has("w"), "the first read does not wait")
}

func TestGetMissLoadsAndFills(t *testing.T) {
	f := newFake(t)
	f.on("lg", "LE L7 e10000")
	c := f.client(func(o *Options) { o.Lease = 3 * time.Second })
	l := &loads{value: Value{Data: []byte("v1"), Flags: 9, TTL: 1500 * time.Millisecond, Tags: []string{"a", "b"}}}
	v, err := c.Get(testCtx(t), "k", l.load)
	require.NoError(t, err)
	require.Equal(t, "v1", string(v.Data))
	require.True(t, v.Cached)
	e, _ := f.seen("lg")[0].flag("e")
	require.Equal(t, "3000", e)
	q := f.seen("ls")[0]
	require.Equal(t, "k", q.key)
	require.Equal(t, "v1", q.body)
	require.Subset(t, q.flags, []string{"L7", "F9", "T2", "Ga", "Gb"})
	require.False(t, q.has("D"))
	require.Empty(t, f.seen("la"))
	s := c.Stats()
	require.Equal(t, []uint64{1, 1, 1}, []uint64{s.Misses, s.Loads, s.Fills})
}

// TestSchedule_U5_LoadBeginsAfterReply: the loader runs only after the server has replied.
func TestSchedule_U5_LoadBeginsAfterReply(t *testing.T) {
	f := newFake(t)
	var answered atomic.Bool
	f.handle(func(q query) (string, bool) {
		if q.verb == "lg" {
			time.Sleep(30 * time.Millisecond)
			answered.Store(true)
		}
		return "", false
	})
	for _, reply := range []string{"LE L7 e10000", "QU e100", "QU X"} {
		answered.Store(false)
		f.on("lg", reply)
		l := &loads{first: func() { require.True(t, answered.Load()) }}
		_, err := f.client().Get(testCtx(t), "k", l.load)
		require.NoError(t, err)
		require.Equal(t, 1, l.count())
	}
}

// TestHole_A9_EarlierLoadIsNotShared: the second caller arrives after an invalidation that the first
// load did not see. It does not wait for that load either.
func TestHole_A9_EarlierLoadIsNotShared(t *testing.T) {
	f := newFake(t)
	f.on("lg", "LE L1 e10000", "LE L2 e10000")
	f.on("ls", "NS ri", "HD")
	c := f.client()
	inFirst, release := make(chan struct{}), make(chan struct{})
	first := make(chan Value)
	go func() {
		v, _ := c.Get(context.WithoutCancel(t.Context()), "k", func(context.Context, string) (Value, error) {
			close(inFirst)
			<-release
			return Value{Data: []byte("v0")}, nil
		})
		first <- v
	}()
	<-inFirst
	require.NoError(t, c.Invalidate(testCtx(t), "k"))
	got := make(chan Value)
	go func() {
		v, _ := c.Get(context.WithoutCancel(t.Context()), "k", (&loads{value: Value{Data: []byte("v1")}}).load)
		got <- v
	}()
	f.eventually("lg", 2)
	require.Equal(t, "v1", string((<-got).Data))
	close(release)
	require.Equal(t, "v0", string((<-first).Data), "this read began before the invalidation")
}

// TestHole_A9_ReplyFromBeforeTheCallIsNotShared
//
//	1: R1 waits for a fill; the server replies v0. 2: W commits v1, and invalidates. 3: R2 calls Get, and
//	waits for the next fill. 4: the reply of 1 arrives: it is for R1 only.
func TestHole_A9_ReplyFromBeforeTheCallIsNotShared(t *testing.T) {
	f := newFake(t)
	onItsWay, arrives := make(chan struct{}), make(chan struct{})
	var parked atomic.Int32
	f.handle(func(q query) (string, bool) {
		if !q.has("w") {
			return "WT e9000", true
		}
		if parked.Add(1) > 1 {
			return va("v1", "f0"), true
		}
		close(onItsWay)
		<-arrives
		return va("v0", "f0"), true
	})
	c := f.client(func(o *Options) { o.MaxWait = time.Minute })
	read := func() chan string {
		got := make(chan string, 1)
		go func() {
			v, _ := c.Get(context.WithoutCancel(t.Context()), "k", (&loads{}).load)
			got <- string(v.Data)
		}()
		return got
	}
	r1 := read()
	<-onItsWay
	r2 := read()
	require.Eventually(t, func() bool { return Waiting(c) == 2 }, time.Minute, time.Millisecond)
	close(arrives)
	require.Equal(t, "v0", <-r1)
	require.Equal(t, "v1", <-r2)
}

// TestHole_A15_ErrorIsNotCached: an error of the loader is not a negative entry, and the next
// reader gets the lease at once.
func TestHole_A15_ErrorIsNotCached(t *testing.T) {
	f := newFake(t)
	f.on("lg", "LE L7 e10000")
	c := f.client(func(o *Options) { o.NegativeTTL = time.Minute })
	down := errors.New("database down")
	_, err := c.Get(testCtx(t), "k", (&loads{err: down}).load)
	require.ErrorIs(t, err, down)
	require.NotErrorIs(t, err, ErrNotFound)
	require.Empty(t, f.seen("ls"))
	q := f.seen("la")
	require.Len(t, q, 1, "released before Get returns")
	require.Contains(t, q[0].flags, "L7")
}

func TestNegativeEntry(t *testing.T) {
	f := newFake(t)
	f.on("lg", "LE L7 e10000")
	c := f.client(func(o *Options) { o.NegativeTTL = 5 * time.Second; o.TTL = time.Hour })
	_, err := c.Get(testCtx(t), "k", (&loads{err: fmt.Errorf("product k: %w", ErrNotFound)}).load)
	require.ErrorIs(t, err, ErrNotFound)
	q := f.seen("ls")[0]
	require.Empty(t, q.body)
	require.Subset(t, q.flags, []string{"T5", "F2147483648"})

	f.on("lg", va("", "f2147483648"))
	l := &loads{}
	v, err := c.Get(testCtx(t), "k", l.load)
	require.ErrorIs(t, err, ErrNotFound)
	require.True(t, v.Cached)
	require.Zero(t, l.count())
	require.Equal(t, uint64(1), c.Stats().NegativeHits)

	f.on("lg", va("not empty", "f2147483648"))
	v, err = c.Get(testCtx(t), "k", l.load)
	require.NoError(t, err, "stored by another program")
	require.Equal(t, "not empty", string(v.Data))
	f.on("lg", va("", "f0"))
	v, err = c.Get(testCtx(t), "k", l.load)
	require.NoError(t, err, "an empty value is a value")
	require.Equal(t, []byte{}, v.Data)
}

func TestNotFoundIsNotCachedByDefault(t *testing.T) {
	f := newFake(t)
	f.on("lg", "LE L7 e10000")
	c := f.client()
	_, err := c.Get(testCtx(t), "k", (&loads{err: ErrNotFound}).load)
	require.ErrorIs(t, err, ErrNotFound)
	require.Empty(t, f.seen("ls"))
	require.Len(t, f.seen("la"), 1)
	require.Zero(t, c.Stats().LoadErrors)
}

func TestValuesThatAreNotCached(t *testing.T) {
	f := newFake(t)
	f.on("lg", "LE L7 e10000")
	c := f.client()
	v, err := c.Get(testCtx(t), "k", (&loads{value: Value{Data: []byte("v"), TTL: -1}}).load)
	require.NoError(t, err)
	require.False(t, v.Cached)
	_, err = c.Get(testCtx(t), "k", (&loads{value: Value{Flags: negativeFlag}}).load)
	require.ErrorIs(t, err, ErrInvalid)
	_, err = c.Get(testCtx(t), "k", (&loads{value: Value{Tags: []string{"no good"}}}).load)
	require.ErrorIs(t, err, ErrInvalid)
	require.Empty(t, f.seen("ls"))
	require.Len(t, f.seen("la"), 3)
}

func TestLongTTLIsCut(t *testing.T) {
	f := newFake(t)
	f.on("lg", "LE L7 e10000")
	_, err := f.client().Get(testCtx(t), "k", (&loads{value: Value{TTL: 1000 * 24 * time.Hour}}).load)
	require.NoError(t, err)
	require.Contains(t, f.seen("ls")[0].flags, "T2592000")
}

// TestHole_A11_RejectedFillIsNotCached: the caller gets the loaded value, with Cached false.
func TestHole_A11_RejectedFillIsNotCached(t *testing.T) {
	for _, reason := range []Reason{ReasonInvalidated, ReasonSuperseded, ReasonQuarantined, ReasonOwner, ReasonTag, ReasonUnknown, ReasonDoubt} {
		f := newFake(t)
		f.on("lg", "LE L7 e10000")
		f.on("ls", "NS r"+string(rune(reason)))
		c := f.client()
		v, err := c.Get(testCtx(t), "k", (&loads{value: Value{Data: []byte("v1")}}).load)
		require.NoError(t, err)
		require.Equal(t, "v1", string(v.Data))
		require.False(t, v.Cached)
		require.Equal(t, map[Reason]uint64{reason: 1}, c.Stats().Refused)

		err = c.SetIfLeaseValid(testCtx(t), "k", nil, Lease{Token: 7}, FillOptions{})
		require.ErrorIs(t, err, ErrRefused)
		var re *RefusedError
		require.ErrorAs(t, err, &re)
		require.Equal(t, reason, re.Reason)
		require.NotContains(t, err.Error(), "reason")
	}
}

func TestFailedFillReturnsValue(t *testing.T) {
	for _, reply := range []string{hangUp, silent, "SERVER_ERROR out of memory", "CLIENT_ERROR no", raw + "junk\r\n"} {
		f := newFake(t)
		f.on("lg", "LE L7 e10000")
		f.on("ls", reply)
		c := f.client(func(o *Options) { o.RequestTimeout = 500 * time.Millisecond })
		v, err := c.Get(testCtx(t), "k", (&loads{value: Value{Data: []byte("v1")}}).load)
		require.NoError(t, err)
		require.Equal(t, "v1", string(v.Data))
		require.False(t, v.Cached)
		require.Equal(t, uint64(1), c.Stats().Errors)
	}
}

func TestWaitForOtherReader(t *testing.T) {
	f := newFake(t)
	f.on("lg", "WT e9000", "WT e8000", va("loaded by another", "f0"))
	c := f.client()
	l := &loads{}
	v, err := c.Get(testCtx(t), "k", l.load)
	require.NoError(t, err)
	require.Equal(t, "loaded by another", string(v.Data))
	require.Zero(t, l.count())
	list := f.seen("lg")
	require.False(t, list[0].has("w"))
	require.True(t, list[1].has("w"))
	require.True(t, list[2].has("w"))
	require.NotEqual(t, list[0].conn, list[1].conn)
	require.Equal(t, uint64(1), c.Stats().Waits)
}

func TestWaitEndsWithLease(t *testing.T) {
	f := newFake(t)
	f.on("lg", "WT e9000", "LE L8 e10000")
	_, err := f.client().Get(testCtx(t), "k", (&loads{value: Value{Data: []byte("mine")}}).load)
	require.NoError(t, err)
	require.Equal(t, "mine", f.seen("ls")[0].body)
}

func TestMaxWait(t *testing.T) {
	f := newFake(t)
	f.on("lg", "WT e9000")
	c := f.client(func(o *Options) { o.MaxWait = 120 * time.Millisecond })
	l := &loads{value: Value{Data: []byte("mine")}}
	start := time.Now()
	v, err := c.Get(testCtx(t), "k", l.load)
	require.NoError(t, err)
	require.Equal(t, "mine", string(v.Data))
	require.False(t, v.Cached)
	require.GreaterOrEqual(t, time.Since(start), 120*time.Millisecond)
	require.Less(t, len(f.seen("lg")), 30, "the client pauses if the server does not park it")
	require.Empty(t, f.seen("ls"), "no lease, no fill")
	require.Equal(t, uint64(1), c.Stats().Bypasses)

	f.on("lg", "WT e9000")
	_, err = c.Get(testCtx(t), "k", l.load, WithMaxWait(0))
	require.NoError(t, err)
	// The last request of the first Get may arrive only now.
	atOnce := slices.DeleteFunc(f.seen("lg"), func(q query) bool { return q.has("w") })
	require.Len(t, atOnce, 2, "one for each Get")
}

func TestWaitEndsWithContext(t *testing.T) {
	t.Parallel()
	f := newFake(t)
	f.handle(func(q query) (string, bool) {
		if q.has("w") {
			return silent, true
		}
		return "", false
	})
	f.on("lg", "WT e9000")
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second) // the first request has half of it
	defer cancel()
	l := &loads{}
	_, err := f.client(func(o *Options) { o.MaxWait = time.Minute }).Get(ctx, "k", l.load)
	require.ErrorIs(t, err, context.DeadlineExceeded)
	require.Len(t, f.seen("lg"), 2, "the second request waited")
	require.Zero(t, l.count())
}

func TestKeysThatAreNotFilled(t *testing.T) {
	for _, reply := range []string{"QU e400", "QU X", "QU e400 X"} {
		f := newFake(t)
		f.on("lg", reply)
		c := f.client()
		v, err := c.Get(testCtx(t), "k", (&loads{value: Value{Data: []byte("v")}}).load)
		require.NoError(t, err)
		require.Equal(t, "v", string(v.Data))
		require.False(t, v.Cached)
		require.Len(t, f.seen(), 1)
		require.Equal(t, uint64(1), c.Stats().Bypasses)
	}
}

func TestGetWithoutCache(t *testing.T) {
	for _, reply := range []string{hangUp, silent, "SERVER_ERROR unavailable: no owner", raw + "what?\r\n", "NS ri"} {
		f := newFake(t)
		f.on("lg", reply)
		c := f.client(func(o *Options) { o.RequestTimeout = 500 * time.Millisecond })
		v, err := c.Get(testCtx(t), "k", (&loads{value: Value{Data: []byte("v")}}).load)
		require.NoError(t, err)
		require.Equal(t, "v", string(v.Data))
		require.Equal(t, uint64(1), c.Stats().Errors)
		require.Equal(t, uint64(1), c.Stats().Bypasses)

		strict := f.client(func(o *Options) { o.RequestTimeout = 500 * time.Millisecond; o.RequireCache = true })
		l := &loads{}
		_, err = strict.Get(testCtx(t), "k", l.load)
		require.ErrorIs(t, err, ErrUnavailable)
		require.Zero(t, l.count())
	}
}

func TestPanicOfLoaderReleasesLease(t *testing.T) {
	f := newFake(t)
	f.on("lg", "LE L7 e10000")
	c := f.client()
	require.PanicsWithValue(t, "oops", func() {
		_, _ = c.Get(testCtx(t), "k", func(context.Context, string) (Value, error) { panic("oops") })
	})
	require.Len(t, f.seen("la"), 1)
}

func TestContextEndsDuringLoad(t *testing.T) {
	f := newFake(t)
	f.on("lg", "LE L7 e10000")
	c := f.client()
	ctx, cancel := context.WithCancel(t.Context())
	_, err := c.Get(ctx, "k", func(context.Context, string) (Value, error) { cancel(); return Value{}, ctx.Err() })
	require.ErrorIs(t, err, context.Canceled)
	f.eventually("la", 1)

	ctx, cancel = context.WithCancel(t.Context())
	v, err := c.Get(ctx, "k", func(loading context.Context, _ string) (Value, error) {
		cancel()
		<-loading.Done()
		return Value{Data: []byte("v")}, nil
	})
	require.NoError(t, err, "the value was loaded")
	require.Equal(t, "v", string(v.Data))
	require.False(t, v.Cached, "the outcome of the fill is unknown")
	require.Equal(t, "v", f.eventually("ls", 1)[0].body)
}

func TestEarlyRefresh(t *testing.T) {
	f := newFake(t)
	f.on("lg", va("old", "f0", "Z"), va("old", "f0", "W", "L9", "e10000"))
	c := f.client()
	l := &loads{value: Value{Data: []byte("new")}}
	v, err := c.Get(testCtx(t), "k", l.load, WithRefresh(1500*time.Millisecond))
	require.NoError(t, err)
	require.Equal(t, "old", string(v.Data), "another reader is refreshing it")
	r, _ := f.seen("lg")[0].flag("R")
	require.Equal(t, "2", r)
	v, err = c.Get(testCtx(t), "k", l.load, WithRefresh(time.Second))
	require.NoError(t, err)
	require.Equal(t, "new", string(v.Data))
	require.Equal(t, 1, l.count())
	require.Contains(t, f.seen("ls")[0].flags, "L9")

	f.on("lg", va("old", "f0", "W", "L9", "e10000"))
	v, err = c.Get(testCtx(t), "k", (&loads{err: errors.New("down")}).load, WithRefresh(time.Second))
	require.NoError(t, err, "the cached value is still valid")
	require.Equal(t, "old", string(v.Data))
	require.Len(t, f.seen("la"), 1)
}

func TestWithStale(t *testing.T) {
	f := newFake(t)
	f.on("lg", va("stale", "f0", "X", "Z"))
	c := f.client()
	v, err := c.Get(testCtx(t), "k", nil, WithStale())
	require.NoError(t, err)
	require.True(t, v.Stale)
	require.True(t, f.seen("lg")[0].has("S"))
	require.Equal(t, uint64(1), c.Stats().StaleHits)
	f.on("lg", "LE L3 e1000")
	_, err = c.Get(testCtx(t), "k", (&loads{}).load)
	require.NoError(t, err)
	require.False(t, f.seen("lg")[1].has("S"))
}

// TestRefreshIsNoThirdLoad: the reader has a valid value, so it does not wait for a load to end.
func TestRefreshIsNoThirdLoad(t *testing.T) {
	f := newFake(t)
	f.on("lg", "QU e100", "QU e100", va("old", "f0", "W", "L9", "e10000"))
	c := f.client()
	began, open, ended := make(chan struct{}), make(chan struct{}), make(chan error)
	for range 2 {
		go func() {
			_, err := c.Get(context.WithoutCancel(t.Context()), "k", func(context.Context, string) (Value, error) {
				began <- struct{}{}
				<-open
				return Value{}, nil
			})
			ended <- err
		}()
		<-began
	}
	v, err := c.Get(testCtx(t), "k", (&loads{value: Value{Data: []byte("new")}}).load, WithRefresh(time.Second))
	require.NoError(t, err)
	require.Equal(t, "old", string(v.Data))
	close(open)
	require.NoError(t, <-ended)
	require.NoError(t, <-ended)
	require.Contains(t, f.eventually("la", 1)[0].flags, "L9")
}

func TestCloseEndsWaitingReaders(t *testing.T) {
	f := newFake(t)
	f.handle(func(q query) (string, bool) { return silent, q.has("w") })
	f.on("lg", "WT e9000")
	c := f.client()
	ended := make(chan error)
	go func() {
		_, err := c.Get(context.WithoutCancel(t.Context()), "k", (&loads{}).load)
		ended <- err
	}()
	require.Eventually(t, func() bool { return Waiting(c) == 1 }, time.Minute, time.Millisecond)
	require.NoError(t, c.Close())
	require.ErrorIs(t, <-ended, ErrClosed)
}
