package client

import (
	"context"
	"errors"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// TestWithoutCacheOnlyIfUnreachable lists the failures after which the write may go on.
func TestWithoutCacheOnlyIfUnreachable(t *testing.T) {
	const unavailable = "SERVER_ERROR unavailable: no session; nothing was done"
	for name, tc := range map[string]struct {
		lw, lg string
		goesOn bool
	}{
		"no reply":                            {silent, silent, true},
		"hangs up":                            {hangUp, hangUp, true},
		"the key has no owner":                {unavailable, unavailable, true},
		"no intents, but it serves reads":     {"SERVER_ERROR unavailable: this node gives no write intents; nothing was done", va("v1"), false},
		"no reply to lw, but it serves reads": {silent, "EN", false},
		"the request is rejected":             {"CLIENT_ERROR intents are off", silent, false},
		"another program listens there":       {raw + "HTTP/1.1 400 Bad Request\r\n\r\n", hangUp, false},
		"another program replies to lg only":  {hangUp, raw + "HTTP/1.1 400 Bad Request\r\n\r\n", false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFake(t)
			f.on("lw", tc.lw)
			f.on("lg", tc.lg)
			c := f.client(func(o *Options) {
				o.RequestTimeout, o.SettleTimeout, o.RetryFor = 500*time.Millisecond, time.Minute, 3*time.Second
			})
			written := false
			var report WithoutCache
			err := c.Update(testCtx(t), []string{"k"}, func(context.Context, Intents) error { written = true; return nil }, AllowWithoutCache(&report))
			require.Equal(t, tc.goesOn, written)
			if !tc.goesOn {
				require.ErrorIs(t, err, ErrIntentUnavailable)
				require.Zero(t, report)
				return
			}
			require.NoError(t, err)
			require.Equal(t, []string{"k"}, report.Keys)
			require.Empty(t, report.Stale, "the invalidation succeeded")
		})
	}
}

// TestWithoutCacheByDialError: the same without any connection.
func TestWithoutCacheByDialError(t *testing.T) {
	for name, tc := range map[string]struct {
		dial   error
		goesOn bool
	}{
		"refused":         {errors.New("connection refused"), true},
		"wrong password":  {ErrLogin, false},
		"another cluster": {ErrOtherCluster, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, err := New(Options{
				Dial:           func(context.Context, string) (net.Conn, error) { return nil, tc.dial },
				RequestTimeout: 20 * time.Millisecond, SettleTimeout: 50 * time.Millisecond, RetryFor: 200 * time.Millisecond,
			})
			require.NoError(t, err)
			defer func() { require.Equal(t, tc.goesOn, errors.Is(c.Close(), ErrUnavailable), "the keys are left") }()
			report := WithoutCache{Stale: []string{"from an earlier call"}}
			err = c.Update(testCtx(t), []string{"b", "a"}, func(ctx context.Context, in Intents) error {
				require.Equal(t, []string{"a", "b"}, in.Without())
				require.Empty(t, in.All())
				require.Empty(t, in.Guards(), "the cluster is unknown")
				require.WithinDuration(t, time.Now().Add(5*time.Second), in.Deadline(), time.Second)
				return ctx.Err()
			}, AllowWithoutCache(&report))
			if !tc.goesOn {
				require.ErrorIs(t, err, ErrIntentUnavailable)
				require.ErrorIs(t, err, tc.dial)
				require.Zero(t, report)
				return
			}
			require.NoError(t, err)
			require.Equal(t, WithoutCache{Keys: []string{"a", "b"}, Stale: []string{"a", "b"}}, report)
			s := c.Stats()
			require.Equal(t, []uint64{1, 1, 2}, []uint64{s.Committed, s.WithoutCache, s.LeftStale})
		})
	}
}

// TestWithoutCacheEndsWithContext: after the caller's context has ended, nothing is written.
func TestWithoutCacheEndsWithContext(t *testing.T) {
	f := newFake(t)
	f.on("lw", silent)
	f.on("lg", silent)
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Millisecond)
	defer cancel()
	err := f.client().Update(ctx, []string{"k"}, func(context.Context, Intents) error {
		t.Error("must not run")
		return nil
	}, AllowWithoutCache(nil))
	require.ErrorIs(t, err, ErrIntentUnavailable)
}

// TestWithoutCacheForSomeKeys: the intents that were opened stay. The others are ended by
// their nonces, because a lost request may have opened them.
func TestWithoutCacheForSomeKeys(t *testing.T) {
	for name, tc := range map[string]struct {
		outcome error
		ends    []string
	}{
		"committed":   {nil, []string{"lc a", "la b"}},
		"rolled back": {RolledBack(errors.New("no")), []string{"la a", "la b"}},
		"unknown":     {errors.New("lost"), nil},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFake(t)
			f.on("lw a", "HD L7 e5000")
			f.on("lw b", hangUp)
			f.on("lg", hangUp)
			c := f.client(func(o *Options) { o.RequestTimeout = time.Second })
			var report WithoutCache
			err := c.Update(testCtx(t), []string{"a", "b"}, func(_ context.Context, in Intents) error {
				require.Len(t, in.All(), 1)
				require.Equal(t, []string{"b"}, in.Without())
				require.Equal(t, "c1", in.Cluster())
				require.Equal(t, []Guard{{ClusterInfo{Shards: 16}.Shard("a"), 7}}, in.Guards(), "b is of the same shard")
				f.on("lw b", "HD L9 e5000") // the cache can be reached again
				return tc.outcome
			}, AllowWithoutCache(&report))
			require.ErrorIs(t, err, tc.outcome)
			require.Equal(t, WithoutCache{Keys: []string{"b"}}, report)
			var ends []string
			for _, q := range f.seen("lc", "la") {
				ends = append(ends, q.verb+" "+q.key)
				if q.key == "b" {
					require.Equal(t, nonceOf(t, f.seen("lw")[1]), nonceOf(t, q))
				}
			}
			require.ElementsMatch(t, tc.ends, ends)
			if name == "unknown" {
				lw := f.seen("lw")
				require.Equal(t, "b", lw[len(lw)-1].key, "requested again, and left open")
			}
		})
	}
}

// TestOnlyWritesAreLeftStale: the count raises a critical alert.
func TestOnlyWritesAreLeftStale(t *testing.T) {
	f := newFake(t)
	for _, verb := range []string{"lw", "lg", "la"} {
		f.on(verb, "SERVER_ERROR unavailable: no session; nothing was done")
	}
	c := f.client(func(o *Options) { o.SettleTimeout = 50 * time.Millisecond })
	var report WithoutCache
	update := func(result error, opts ...UpdateOption) error {
		return c.Update(testCtx(t), []string{"k"}, func(context.Context, Intents) error { return result }, append(opts, AllowWithoutCache(&report), WithRetryFor(0))...)
	}
	require.ErrorIs(t, update(nil, WithTags("t"), WithIntent(time.Second)), ErrIntentUnavailable)
	require.Zero(t, report)
	require.True(t, IsRolledBack(update(RolledBack(errors.New("sold out")))))
	require.Zero(t, c.Stats().LeftStale)
	require.NoError(t, update(nil))
	require.EqualValues(t, 1, c.Stats().LeftStale)
}
