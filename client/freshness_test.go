package client_test

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/internal/test/testnode"
)

// row is a database with one row, whose changes are visible at once.
type row struct{ version atomic.Int64 }

func (r *row) load(context.Context, string) (client.Value, error) {
	return client.Value{Data: strconv.AppendInt(nil, r.version.Load(), 10)}, nil
}

func (r *row) write(context.Context, client.Intents) error {
	r.version.Add(1)
	return nil
}

// comparisons are the results of CheckFreshness, by key.
type comparisons struct {
	c   *client.Client
	mu  sync.Mutex
	all map[string][]time.Duration
}

func checkFreshness(c *client.Client, o client.FreshnessOptions) *comparisons {
	s := &comparisons{c: c, all: make(map[string][]time.Duration)}
	c.Observe(client.Observer{Freshness: func(_ context.Context, key string, staleFor time.Duration) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.all[key] = append(s.all[key], staleFor)
	}})
	o.Share, o.Pause = 1, time.Nanosecond
	c.CheckFreshness(o)
	return s
}

func (s *comparisons) of(key string) []time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.all[key]
}

// get reads a key until done returns true.
func (s *comparisons) get(t *testing.T, key string, load client.Loader, done func() bool) {
	t.Helper()
	ctx := testCtx(t)
	require.Eventually(t, func() bool {
		_, err := s.c.Get(ctx, key, load)
		return err == nil && done()
	}, time.Minute, time.Millisecond)
}

// TestFreshnessOfConcurrentChanges has the schedules in the comment of freshness: each change happens between the two
// reads of the cache. Only the write that bypasses the cache leaves a stale value there.
func TestFreshnessOfConcurrentChanges(t *testing.T) {
	for name, change := range map[string]func(ctx context.Context, c *client.Client, r *row) error{
		"a write that bypasses the cache": func(ctx context.Context, _ *client.Client, r *row) error {
			return r.write(ctx, client.Intents{})
		},
		"an update that has ended": func(ctx context.Context, c *client.Client, r *row) error {
			return c.Update(ctx, []string{"k"}, r.write)
		},
		"an update, and a new value": func(ctx context.Context, c *client.Client, r *row) error {
			err := c.Update(ctx, []string{"k"}, r.write)
			if err == nil {
				_, err = c.Get(ctx, "k", r.load)
			}
			return err
		},
		"an update under way": func(ctx context.Context, c *client.Client, r *row) error {
			_, err := c.BeginIntent(ctx, "k", client.IntentOptions{Length: time.Minute})
			return errors.Join(err, r.write(ctx, client.Intents{}))
		},
		"an update that was rolled back": func(ctx context.Context, c *client.Client, r *row) error {
			failed := errors.New("no stock")
			err := c.Update(ctx, []string{"k"}, func(context.Context, client.Intents) error { return client.RolledBack(failed) })
			if !errors.Is(err, failed) {
				return errors.New("the update did not fail")
			}
			return nil
		},
		"an invalidation after the commit": func(ctx context.Context, c *client.Client, r *row) error {
			return errors.Join(r.write(ctx, client.Intents{}), c.Invalidate(ctx, "k"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := testnode.Start(t).Client(t)
			r := new(row)
			for _, key := range []string{"k", "after"} {
				_, err := c.Get(testCtx(t), key, r.load)
				require.NoError(t, err)
			}
			results := checkFreshness(c, client.FreshnessOptions{Grace: -1})
			changed := make(chan error, 1)
			var begun atomic.Bool
			results.get(t, "k", func(ctx context.Context, key string) (client.Value, error) {
				if !begun.Swap(true) {
					changed <- change(testCtx(t), c, r)
				}
				return r.load(ctx, key)
			}, func() bool { return len(changed) > 0 })
			require.NoError(t, <-changed)
			// Comparisons come one after the other, so the first has ended before this one.
			results.get(t, "after", constant("0"), func() bool { return len(results.of("after")) > 0 })
			stale := slices.ContainsFunc(results.of("k"), func(staleFor time.Duration) bool { return staleFor > 0 })
			require.Equal(t, name == "a write that bypasses the cache", stale)
		})
	}
}

// TestFreshnessWithManyUpdates: with updates at any moment, no hit is ever taken for old.
func TestFreshnessWithManyUpdates(t *testing.T) {
	c := testnode.Start(t).Client(t)
	r := new(row)
	results := checkFreshness(c, client.FreshnessOptions{Grace: -1})
	ctx, stop := context.WithCancel(testCtx(t))
	var writers sync.WaitGroup
	for range 2 {
		writers.Go(func() {
			for ctx.Err() == nil {
				_ = c.Update(ctx, []string{"k"}, r.write) // at the end, ctx may stop it
				_, _ = c.Get(ctx, "k", r.load)
				_, _ = c.Get(ctx, "k", r.load)
			}
		})
	}
	results.get(t, "k", r.load, func() bool { return len(results.of("k")) >= 20 })
	stop()
	writers.Wait()
	for _, staleFor := range results.of("k") {
		require.Zero(t, staleFor)
	}
}

// TestFreshnessGrace: a writer without an intent has some time for its invalidation. The age of a stale value counts from
// the first comparison.
func TestFreshnessGrace(t *testing.T) {
	const grace = 100 * time.Millisecond
	c := testnode.Start(t).Client(t)
	r := new(row)
	_, err := c.Get(testCtx(t), "k", r.load)
	require.NoError(t, err)
	r.version.Add(1)
	results := checkFreshness(c, client.FreshnessOptions{Grace: grace})
	results.get(t, "k", r.load, func() bool { return len(results.of("k")) >= 3 })
	ages := results.of("k")
	require.GreaterOrEqual(t, ages[0], grace)
	require.Greater(t, ages[1], ages[0])
	require.Greater(t, ages[2], ages[1])

	require.NoError(t, c.Invalidate(testCtx(t), "k"))
	before := len(results.of("k"))
	results.get(t, "k", r.load, func() bool { return len(results.of("k")) > before+1 })
	ages = results.of("k")
	require.Zero(t, ages[len(ages)-1])
}

// TestFreshnessOfValues: some differences are stale values, and some say nothing.
func TestFreshnessOfValues(t *testing.T) {
	value := func(data string, flags uint32) client.Loader {
		return func(context.Context, string) (client.Value, error) {
			return client.Value{Data: []byte(data), Flags: flags}, nil
		}
	}
	gone := func(context.Context, string) (client.Value, error) { return client.Value{}, client.ErrNotFound }
	sameLength := func(a, b client.Value) bool { return len(a.Data) == len(b.Data) }
	for name, s := range map[string]struct {
		cached, loaded client.Loader
		equal          func(a, b client.Value) bool
		want           string
	}{
		"still missing":                     {cached: gone, loaded: gone, want: "fresh"},
		"inserted":                          {cached: gone, loaded: value("v", 0), want: "stale"},
		"deleted":                           {cached: value("v", 0), loaded: gone, want: "stale"},
		"inserted, missing row with flags":  {cached: value("", 8), loaded: value("v", 0), want: "stale"},
		"deleted, missing row with flags":   {cached: value("v", 0), loaded: value("", 8), want: "stale"},
		"encoded by another release":        {cached: value("v", 1), loaded: value("w", 2), want: "nothing"},
		"the same for the program":          {cached: value("v", 1), loaded: value("w", 2), equal: sameLength, want: "fresh"},
		"different for the program as well": {cached: value("v", 1), loaded: value("long", 1), equal: sameLength, want: "stale"},
	} {
		t.Run(name, func(t *testing.T) {
			c := testnode.Start(t).Client(t, func(o *client.Options) { o.NegativeTTL = time.Minute })
			ctx := testCtx(t)
			_, _ = c.Get(ctx, "k", s.cached) // ErrNotFound is a result
			results := checkFreshness(c, client.FreshnessOptions{Grace: -1, Equal: s.equal})
			var loaded atomic.Bool
			require.Eventually(t, func() bool {
				_, _ = c.Get(ctx, "k", func(ctx context.Context, key string) (client.Value, error) {
					loaded.Store(true)
					return s.loaded(ctx, key)
				})
				return loaded.Load()
			}, time.Minute, time.Millisecond)
			// Comparisons come one after the other, so the first has ended before this one.
			results.get(t, "after", constant("v"), func() bool { return len(results.of("after")) > 0 })
			got := "nothing"
			if all := results.of("k"); len(all) > 0 {
				got = map[bool]string{true: "stale", false: "fresh"}[all[0] > 0]
			}
			require.Equal(t, s.want, got)
		})
	}
}

// TestFreshnessSparesCallers: a comparison whose loader hangs or panics delays neither callers nor Close, and no
// other comparison begins meanwhile.
func TestFreshnessSparesCallers(t *testing.T) {
	c := testnode.Start(t).Client(t)
	_, err := c.Get(testCtx(t), "k", constant("v"))
	require.NoError(t, err)
	results := checkFreshness(c, client.FreshnessOptions{})
	var loads atomic.Int32
	results.get(t, "k", func(context.Context, string) (client.Value, error) {
		loads.Add(1)
		panic("a bug")
	}, func() bool { return loads.Load() > 1 })

	hang, hanging := make(chan bool), make(chan bool, 1)
	defer close(hang)
	load := func(context.Context, string) (client.Value, error) {
		loads.Add(1)
		hanging <- true
		<-hang
		return client.Value{}, nil
	}
	results.get(t, "k", load, func() bool { return len(hanging) > 0 })
	before := loads.Load()
	for range 100 {
		_, err := c.Get(testCtx(t), "k", load)
		require.NoError(t, err)
	}
	require.Equal(t, before, loads.Load())
	require.NoError(t, c.Close())
}
