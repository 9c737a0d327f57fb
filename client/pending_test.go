package client

import (
	"context"
	"log/slog"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client/internal/hook"
	"github.com/leasecache/leasecache/protocol"
)

var byPrefix = hook.Invalidation{Verb: protocol.VerbLP}

func endedContext(t *testing.T) context.Context {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	return ctx
}

func TestARepeatedFlushWaitsUntilAllShardsAnswer(t *testing.T) {
	f := newFake(t)
	var hangs atomic.Bool
	var flushes, probes atomic.Int64
	hangs.Store(true)
	f.handle(func(q query) (string, bool) {
		switch {
		case q.verb != "lp":
			return "", false
		case q.has("p"):
			probes.Add(1)
		default:
			flushes.Add(1)
		}
		if hangs.Load() {
			return "SERVER_ERROR done in part, repeat it", true
		}
		return "HD", true
	})
	c := f.client(func(o *Options) { o.RetryFor = 100 * time.Millisecond })
	require.Error(t, c.writes.Invalidate(t.Context(), byPrefix, "kind:"))
	before := probes.Load()
	require.Eventually(t, func() bool { return probes.Load() > before+2 }, time.Minute, time.Millisecond)
	require.EqualValues(t, blindSweeps, flushes.Load())

	hangs.Store(false)
	require.Eventually(t, func() bool { return c.writes.pending.groups.count() == 0 }, time.Minute, time.Millisecond)
	require.EqualValues(t, blindSweeps+1, flushes.Load())
}

func TestAnInvalidationSaysIfItIsNotRemembered(t *testing.T) {
	f := newFake(t)
	f.handle(func(query) (string, bool) { return hangUp, true })
	c := f.client()
	c.writes.pending.keys.limit, c.writes.pending.groups.limit = 100, 1
	keys := make([]string, 101)
	for i := range keys {
		keys[i] = strconv.Itoa(i)
	}
	ended := endedContext(t)
	require.NotContains(t, c.Invalidate(ended, keys[:100]...).Error(), "not remembered")
	require.ErrorContains(t, c.Invalidate(ended, keys...), "not remembered, because too many")
	require.NotContains(t, c.writes.Invalidate(ended, byPrefix, "a:").Error(), "not remembered")
	require.ErrorContains(t, c.writes.Invalidate(ended, byPrefix, "b:", "a:"), "not remembered, because too many")

	require.ErrorContains(t, c.Close(), "101 invalidations")
	err := c.Invalidate(t.Context(), "0")
	require.ErrorIs(t, err, ErrClosed)
	require.ErrorContains(t, err, "not remembered, because the client is closed")
}

func TestARejectedInvalidationIsGivenUp(t *testing.T) {
	f := newFake(t)
	f.on("lp", "CLIENT_ERROR denied")
	c := f.client()
	require.Error(t, c.writes.Invalidate(t.Context(), byPrefix, "a:"))
	require.Error(t, c.writes.Invalidate(endedContext(t), byPrefix, "b:"))
	require.Eventually(t, func() bool { return c.writes.pending.groups.count() == 0 }, time.Minute, time.Millisecond)
	require.NoError(t, c.Close())
}

// A low-level prefix may be that of sessions, which the program stores again after the error.
func TestALowLevelFlushIsNotRemembered(t *testing.T) {
	c := newFake(t).client()
	require.Error(t, c.FlushPrefix(endedContext(t), "session:"))
	require.Zero(t, c.writes.pending.groups.count())
}

func TestAnUpdateLogsOneLineForItsOpenIntents(t *testing.T) {
	f := newFake(t)
	f.on("lw", intentReply)
	f.on("lc", "SERVER_ERROR out of order")
	var log strings.Builder
	c := f.client(func(o *Options) {
		o.SettleTimeout, o.Logger = 50*time.Millisecond, slog.New(slog.NewTextHandler(&log, nil))
	})
	require.NoError(t, c.Update(t.Context(), []string{"a", "b", "c"}, func(context.Context, Intents) error { return nil }))
	require.NoError(t, c.Close())
	require.Equal(t, 1, strings.Count(log.String(), "cannot end an intent"))
	require.Contains(t, log.String(), "keys=3")
	require.EqualValues(t, 3, c.Stats().Unsettled)
}
