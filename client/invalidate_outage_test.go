package client

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client/internal/routing"
	"github.com/leasecache/leasecache/protocol"
)

func TestInvalidateInALongOutage(t *testing.T) {
	f := newFake(t)
	var down atomic.Bool
	f.handle(func(query) (string, bool) { return hangUp, down.Load() })
	c := f.client(func(o *Options) { o.RetryFor = time.Hour })
	down.Store(true)
	short, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	require.Error(t, c.Invalidate(short, "first"))
	require.Eventually(t, func() bool { return c.router.LostFor(nil) > 0 }, time.Minute, time.Millisecond)
	c.router.AwaySince(time.Now().Add(-time.Hour))
	require.ErrorIs(t, c.Invalidate(t.Context(), "second"), ErrUnavailable, "without waiting for an hour")

	time.AfterFunc(200*time.Millisecond, func() { down.Store(false) })
	require.NoError(t, c.Invalidate(testCtx(t), "patient"))
	require.Eventually(t, func() bool { return c.Stats().Invalidations == 3 }, time.Minute, time.Millisecond, "both keys are remembered")
}

// U16: 1 A remembered invalidation is executed. 2 A reader fills the key. 3 A further Invalidate fails. 4 The reply to the first arrives.
func TestSchedule_U16_ASecondCallIsNotLostInTheFirst(t *testing.T) {
	f := newFake(t)
	c := f.client()
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	reply := make(chan struct{})
	f.handle(func(q query) (string, bool) {
		if q.verb == "ld" {
			<-reply
		}
		return "", false
	})
	require.Error(t, c.Invalidate(ended, "k"))
	f.eventually("ld", 1)
	c.writes.invalidateLater(rowKey("k"), pendingEntry{})
	close(reply)
	require.Eventually(t, func() bool { return c.Stats().Invalidations == 2 }, time.Minute, time.Millisecond)
}

// U17: 1 A firewall forgets all connections. 2 An invalidation times out on one. 3 It is repeated on the next.
func TestSchedule_U17_OneDeadConnectionExposesTheOthers(t *testing.T) {
	const conns = 8
	f := newFake(t)
	c := f.client(func(o *Options) {
		o.PoolSize, o.RequestTimeout, o.StallTimeout = conns, 500*time.Millisecond, time.Minute
	})
	// Requests without a reply open all connections, or keep them busy.
	f.on("ld busy", silent)
	for len(f.connsWith("ld")) < conns {
		ctx, cancel := context.WithCancel(t.Context())
		items := []routing.Item{{Request: &protocol.Request{Verb: protocol.VerbLD, Key: []byte("busy")}}}
		time.AfterFunc(10*time.Millisecond, cancel)
		c.router.DoWrites(ctx, items, time.Minute, nil)
	}
	dead := f.connsWith("ld")
	f.handle(func(q query) (string, bool) { return silent, dead[q.conn] })

	require.NoError(t, c.Invalidate(testCtx(t), "k"))
	attempts := slices.DeleteFunc(f.seen("ld"), func(q query) bool { return q.key != "k" })
	require.Less(t, len(attempts), conns/2)
}

func (f *fake) connsWith(verb string) map[int]bool {
	conns := make(map[int]bool)
	for _, q := range f.seen(verb) {
		conns[q.conn] = true
	}
	return conns
}
