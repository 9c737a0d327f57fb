package client_test

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/internal/test/testnode"
)

func waiting(t *testing.T, c *client.Client, readers int) {
	t.Helper()
	require.Eventually(t, func() bool { return client.Waiting(c) == readers }, time.Minute, time.Millisecond)
}

func patient(o *client.Options) { o.MaxWait = time.Minute }

// gate is a loader whose calls report that they began, and wait until they are let through.
type gate struct {
	began chan int // the number of the call
	open  chan struct{}
	n     atomic.Int32
	next  client.Loader
}

func newGate(next client.Loader) *gate {
	return &gate{began: make(chan int, 1000), open: make(chan struct{}), next: next}
}

func (g *gate) load(ctx context.Context, key string) (client.Value, error) {
	g.began <- int(g.n.Add(1))
	<-g.open
	return g.next(ctx, key)
}

// TestAnswersThatAreNotCachedAreShared: a hundred readers want a key while its first load runs, and the
// answer is not kept. One more load is enough for all of them.
func TestAnswersThatAreNotCachedAreShared(t *testing.T) {
	down := errors.New("connection refused")
	for name, answer := range map[string]struct {
		v   client.Value
		err error
	}{
		"no such row":      {err: client.ErrNotFound},
		"the source fails": {err: down},
		"not to be cached": {v: client.Value{Data: []byte("v"), TTL: -1}},
		"too large":        {v: client.Value{Data: make([]byte, 2<<20)}},
	} {
		t.Run(name, func(t *testing.T) {
			c := testnode.Start(t).Client(t, patient)
			g := newGate(func(context.Context, string) (client.Value, error) { return answer.v, answer.err })
			var wg sync.WaitGroup
			read := func() {
				v, err := c.Get(testCtx(t), "k", g.load)
				if !errors.Is(err, answer.err) || len(v.Data) != len(answer.v.Data) {
					t.Error(len(v.Data), err)
				}
			}
			wg.Go(read)
			<-g.began
			for range 100 {
				wg.Go(read)
			}
			waiting(t, c, 101)
			close(g.open)
			wg.Wait()
			require.Equal(t, int32(2), g.n.Load())
			require.Equal(t, uint64(99), c.Stats().Shared)
		})
	}
}

// TestSlowKeysDoNotDelayOthers: many readers wait for more slow keys than there are connections for
// parked requests. A key that is filled meanwhile arrives at once.
func TestSlowKeysDoNotDelayOthers(t *testing.T) {
	n := testnode.Start(t)
	loader := n.Client(t)
	ctx := testCtx(t)
	lease := func(key string) client.Lease {
		res, err := loader.GetWithLease(ctx, key, client.LeaseOptions{Length: time.Minute})
		require.NoError(t, err)
		require.Equal(t, client.Leased, res.Status)
		return res.Lease
	}
	const slow = 8
	leases := make([]client.Lease, slow)
	for i := range leases {
		leases[i] = lease(product(i))
	}
	quick := lease("quick")
	for name, gone := range map[string]bool{"waiting": false, "gone": true} {
		t.Run(name, func(t *testing.T) {
			c := n.Client(t, patient, func(o *client.Options) { o.WaitConns = 4 })
			var wg sync.WaitGroup
			stay, leave := context.WithCancel(ctx)
			for i := range slow {
				for range 20 {
					wg.Go(func() {
						if _, err := c.Get(stay, product(i), fail); !errors.Is(err, context.Canceled) {
							t.Error(err)
						}
					})
				}
			}
			waiting(t, c, 20*slow)
			if gone {
				leave()
				wg.Wait()
			}
			others := client.Waiting(c)
			got := make(chan error, 1)
			go func() {
				_, err := c.Get(ctx, "quick", fail)
				got <- err
			}()
			waiting(t, c, others+1)
			require.NoError(t, loader.SetIfLeaseValid(ctx, "quick", []byte("v"), quick, client.FillOptions{}))
			require.NoError(t, <-got, "while the slow keys are still being loaded")
			require.NoError(t, loader.Invalidate(ctx, "quick"))
			quick = lease("quick")
			leave()
			wg.Wait()
		})
	}
	for _, l := range leases {
		require.NoError(t, loader.GiveBack(ctx, l))
	}
}

// TestSlowLoadIsCached although it takes several times as long as its lease, and other readers want the key
// all the time. A busy machine may miss the time to extend the lease, hence the repetition.
func TestSlowLoadIsCached(t *testing.T) {
	n := testnode.Start(t)
	const length = 200 * time.Millisecond
	slow := func(context.Context, string) (client.Value, error) {
		time.Sleep(4 * length)
		return client.Value{Data: []byte("v")}, nil
	}
	multi := func(ctx context.Context, keys []string) (map[string]client.Value, error) {
		v, err := slow(ctx, keys[0])
		return map[string]client.Value{keys[0]: v}, err
	}
	change := func(o *client.Options) { o.Lease, o.MaxWait = length, time.Minute }
	c, other := n.Client(t, change), n.Client(t, change)
	for name, get := range map[string]func() bool{
		"Get": func() bool {
			v, err := c.Get(testCtx(t), "one", slow)
			return err == nil && v.Cached
		},
		"GetMulti": func() bool {
			out, err := c.GetMulti(testCtx(t), []string{"many"}, multi)
			return err == nil && out["many"].Value.Cached
		},
	} {
		t.Run(name, func(t *testing.T) {
			ctx, cancel := context.WithCancel(testCtx(t))
			key := map[string]string{"Get": "one", "GetMulti": "many"}[name]
			var wg sync.WaitGroup
			defer wg.Wait()
			defer cancel()
			wg.Go(func() {
				for ctx.Err() == nil {
					_, _ = other.Get(ctx, key, slow)
					time.Sleep(time.Millisecond)
				}
			})
			loads := 0
			for cached := false; !cached; loads++ {
				require.NoError(t, ctx.Err(), "not cached after %d loads", loads)
				cached = get()
			}
			_, err := other.Get(ctx, key, fail)
			require.NoError(t, err)
		})
	}
}

// TestReadersShareLoadsDuringWrite: a writer holds the intent of a hot key, so nothing is cached. At most two
// loads run at a time, and each serves many of a hundred readers.
func TestReadersShareLoadsDuringWrite(t *testing.T) {
	c := testnode.Start(t).Client(t, patient)
	in, err := c.BeginIntent(testCtx(t), "k", client.IntentOptions{Length: time.Minute})
	require.NoError(t, err)
	var running, loads, reads atomic.Int32
	load := func(context.Context, string) (client.Value, error) {
		if running.Add(1) > 2 {
			t.Error("more than two loads at a time")
		}
		defer running.Add(-1)
		loads.Add(1)
		time.Sleep(10 * time.Millisecond)
		return client.Value{Data: []byte("v")}, nil
	}
	var wg sync.WaitGroup
	for range 100 {
		wg.Go(func() {
			for loads.Load() < 50 {
				v, err := c.Get(testCtx(t), "k", load)
				if err != nil || v.Cached {
					t.Error(v, err)
					return
				}
				reads.Add(1)
			}
		})
	}
	wg.Wait()
	require.NoError(t, c.CommitIntent(testCtx(t), in))
	require.Greater(t, reads.Load(), 10*loads.Load())
}

// TestHole_A9_LoadFromBeforeTheCallIsNotShared
//
//	1: R1 loads v0. 2: W commits v1, and is acknowledged. 3: R2 calls Get: it gets v1, and does not wait for
//	R1's load.
func TestHole_A9_LoadFromBeforeTheCallIsNotShared(t *testing.T) {
	c := testnode.Start(t).Client(t, patient)
	ctx := testCtx(t)
	for _, quarantined := range []bool{false, true} {
		t.Run(fmt.Sprint("quarantined=", quarantined), func(t *testing.T) {
			key := fmt.Sprint("k", quarantined)
			if quarantined {
				in, err := c.BeginIntent(ctx, key, client.IntentOptions{Length: time.Minute})
				require.NoError(t, err)
				defer func() { require.NoError(t, c.AbortIntent(ctx, in)) }()
			}
			var row atomic.Value
			row.Store("v0")
			read, finish := make(chan struct{}), make(chan struct{})
			r1 := make(chan string)
			go func() {
				v, _ := c.Get(ctx, key, func(context.Context, string) (client.Value, error) {
					v := row.Load().(string)
					close(read)
					<-finish
					return client.Value{Data: []byte(v)}, nil
				})
				r1 <- string(v.Data)
			}()
			<-read
			row.Store("v1")
			require.NoError(t, c.Invalidate(ctx, key))
			var r2 sync.WaitGroup
			for range 10 {
				r2.Go(func() {
					v, err := c.Get(ctx, key, func(context.Context, string) (client.Value, error) {
						return client.Value{Data: []byte(row.Load().(string))}, nil
					})
					if err != nil || string(v.Data) != "v1" {
						t.Error(string(v.Data), err)
					}
				})
			}
			r2.Wait()
			close(finish)
			require.Equal(t, "v0", <-r1)
		})
	}
}

// together lets readers of a key wait until all of them share one load. It begins two loads that serve
// nobody else, and ends them when the others have called.
func together(t *testing.T, c *client.Client, readers int, read func()) {
	in, err := c.BeginIntent(testCtx(t), "k", client.IntentOptions{Length: time.Minute})
	require.NoError(t, err)
	g := newGate(constant("early"))
	var wg sync.WaitGroup
	for range 2 {
		wg.Go(func() { _, _ = c.Get(testCtx(t), "k", g.load) })
		<-g.began
	}
	for range readers {
		wg.Go(read)
	}
	waiting(t, c, 2+readers)
	close(g.open)
	wg.Wait()
	require.NoError(t, c.AbortIntent(testCtx(t), in))
}

// TestEachReaderHasItsOwnValue: a reader may change what it got.
func TestEachReaderHasItsOwnValue(t *testing.T) {
	c := testnode.Start(t).Client(t, patient)
	together(t, c, 20, func() {
		v, err := c.Get(testCtx(t), "k", func(context.Context, string) (client.Value, error) {
			return client.Value{Data: []byte("value"), Tags: []string{"tag"}}, nil
		})
		if err != nil || string(v.Data) != "value" || v.Tags[0] != "tag" {
			t.Error(v, err)
			return
		}
		v.Data[0], v.Tags[0] = 'X', "X"
	})
	require.Equal(t, uint64(19), c.Stats().Shared)
}

// TestLoaderThatDoesNotReturn takes only its own call with it.
func TestLoaderThatDoesNotReturn(t *testing.T) {
	for name, stop := range map[string]func(){"panic": func() { panic("oops") }, "Goexit": runtime.Goexit} {
		t.Run(name, func(t *testing.T) {
			c := testnode.Start(t).Client(t, patient)
			var calls, served, stopped atomic.Int32
			together(t, c, 10, func() {
				returned := false
				defer func() {
					if p := recover(); !returned && (p == "oops" || name == "Goexit" && p == nil) {
						stopped.Add(1)
					}
				}()
				v, err := c.Get(testCtx(t), "k", func(context.Context, string) (client.Value, error) {
					if calls.Add(1) == 1 {
						stop()
					}
					return client.Value{Data: []byte("v")}, nil
				})
				returned = true
				if err == nil && string(v.Data) == "v" {
					served.Add(1)
				}
			})
			require.Equal(t, []int32{2, 9, 1}, []int32{calls.Load(), served.Load(), stopped.Load()})
		})
	}
}

type name struct{}

func TestGetEndsWhatItsLoaderHasLeftOpen(t *testing.T) {
	var ofLoader context.Context
	_, err := testnode.Start(t).Client(t, patient).Get(context.Background(), "k", func(ctx context.Context, _ string) (client.Value, error) {
		ofLoader = ctx
		return client.Value{}, nil
	})
	require.NoError(t, err)
	require.ErrorIs(t, ofLoader.Err(), context.Canceled)
}

func TestALoadEndsWithItsOwnerAndTheOthersLoadAgain(t *testing.T) {
	type owner struct {
		deadline time.Time
		cancel   context.CancelFunc
	}
	c := testnode.Start(t).Client(t, patient)
	last := time.Now().Add(time.Hour)
	var loads, served, cancelled, ids atomic.Int32
	load := func(ctx context.Context, _ string) (client.Value, error) {
		if loads.Add(1) > 1 {
			return client.Value{Data: []byte("v")}, nil
		}
		end, _ := ctx.Deadline()
		own := ctx.Value(name{}).(owner)
		assert.Equal(t, own.deadline, end, "its caller waits for the loader")
		own.cancel()
		<-ctx.Done()
		return client.Value{}, ctx.Err()
	}
	together(t, c, 10, func() {
		deadline := last.Add(time.Duration(ids.Add(1)-10) * time.Minute)
		ctx, cancel := context.WithDeadline(context.Background(), deadline)
		defer cancel()
		switch v, err := c.Get(context.WithValue(ctx, name{}, owner{deadline, cancel}), "k", load); {
		case err == nil && string(v.Data) == "v":
			served.Add(1)
		case errors.Is(err, context.Canceled):
			cancelled.Add(1)
		}
	})
	require.Equal(t, []int32{2, 9, 1}, []int32{loads.Load(), served.Load(), cancelled.Load()})
}

// TestLoadsThatHang stop nobody for longer than MaxWait.
func TestLoadsThatHang(t *testing.T) {
	c := testnode.Start(t).Client(t, func(o *client.Options) { o.MaxWait = 100 * time.Millisecond })
	in, err := c.BeginIntent(testCtx(t), "k", client.IntentOptions{Length: time.Minute})
	require.NoError(t, err)
	g := newGate(constant("late"))
	var wg sync.WaitGroup
	for range 2 {
		wg.Go(func() { _, _ = c.Get(testCtx(t), "k", g.load) })
		<-g.began
	}
	v, err := c.Get(testCtx(t), "k", constant("v"))
	require.NoError(t, err)
	require.Equal(t, "v", string(v.Data))
	close(g.open)
	wg.Wait()
	require.NoError(t, c.AbortIntent(testCtx(t), in))
}

// TestGetMultiSharesLoads: fifty calls want the same keys, whose values are not kept, while the first one
// loads them. One of them loads all keys again, for all.
func TestGetMultiSharesLoads(t *testing.T) {
	c := testnode.Start(t).Client(t, patient)
	keys := []string{"a", "b", "c"}
	var loaded atomic.Int32
	began, open := make(chan struct{}, 200), make(chan struct{})
	load := func(_ context.Context, keys []string) (map[string]client.Value, error) {
		loaded.Add(int32(len(keys)))
		began <- struct{}{}
		<-open
		out := make(map[string]client.Value)
		for _, key := range keys {
			out[key] = client.Value{Data: []byte(key), TTL: -1}
		}
		return out, nil
	}
	var wg sync.WaitGroup
	read := func() {
		out, err := c.GetMulti(testCtx(t), keys, load)
		if err != nil || string(out["a"].Value.Data)+string(out["b"].Value.Data)+string(out["c"].Value.Data) != "abc" {
			t.Error(out, err)
		}
	}
	wg.Go(read)
	<-began
	for range 50 {
		wg.Go(read)
	}
	waiting(t, c, 51*len(keys))
	close(open)
	wg.Wait()
	require.Equal(t, int32(2*len(keys)), loaded.Load())
}

// TestGetAndGetMultiShareLoads: one load serves both.
func TestGetAndGetMultiShareLoads(t *testing.T) {
	c := testnode.Start(t).Client(t, patient)
	var calls, loaded atomic.Int32
	load := func(context.Context, string) (client.Value, error) {
		loaded.Add(1)
		return client.Value{Data: []byte("v")}, nil
	}
	together(t, c, 20, func() {
		if calls.Add(1)%2 == 0 {
			v, err := c.Get(testCtx(t), "k", load)
			if err != nil || string(v.Data) != "v" {
				t.Error(v, err)
			}
			return
		}
		out, err := c.GetMulti(testCtx(t), []string{"k"}, func(ctx context.Context, keys []string) (map[string]client.Value, error) {
			v, err := load(ctx, keys[0])
			return map[string]client.Value{keys[0]: v}, err
		})
		if err != nil || string(out["k"].Value.Data) != "v" {
			t.Error(out, err)
		}
	})
	require.Equal(t, int32(1), loaded.Load())
}

// TestGetMultiIsCancelled while another client loads one of its keys: it returns the others.
func TestGetMultiIsCancelled(t *testing.T) {
	n := testnode.Start(t)
	c := n.Client(t, patient)
	res, err := n.Client(t).GetWithLease(testCtx(t), "other", client.LeaseOptions{Length: time.Minute})
	require.NoError(t, err)
	require.Equal(t, client.Leased, res.Status)
	ctx, cancel := context.WithCancel(testCtx(t))
	ended := make(chan map[string]client.Result)
	go func() {
		out, err := c.GetMulti(ctx, []string{"mine", "other"}, func(_ context.Context, keys []string) (map[string]client.Value, error) {
			return map[string]client.Value{"mine": {Data: []byte("v")}}, nil
		})
		if !errors.Is(err, context.Canceled) {
			t.Error(err)
		}
		ended <- out
	}()
	require.Eventually(t, func() bool { return c.Stats().Fills == 1 }, time.Minute, time.Millisecond)
	cancel()
	out := <-ended
	require.Equal(t, "v", string(out["mine"].Value.Data))
	require.ErrorIs(t, out["other"].Err, context.Canceled)
	require.Zero(t, client.Waiting(c))
}

// TestLoaderMayGet the same key, another one, or its own through another loader.
func TestLoaderMayGet(t *testing.T) {
	c := testnode.Start(t).Client(t, patient)
	v, err := c.Get(testCtx(t), "a", func(ctx context.Context, key string) (client.Value, error) {
		return c.Get(ctx, "b", func(ctx context.Context, _ string) (client.Value, error) {
			out, err := c.GetMulti(ctx, []string{"a", "c"}, func(ctx context.Context, keys []string) (map[string]client.Value, error) {
				v, err := c.Get(ctx, "a", constant("innermost"))
				return map[string]client.Value{"a": v, "c": v}, err
			})
			return out["a"].Value, err
		})
	})
	require.NoError(t, err)
	require.Equal(t, "innermost", string(v.Data))
}

// TestUncommittedRowsAreNotShared: a write function reads its own change through the cache, before COMMIT.
func TestUncommittedRowsAreNotShared(t *testing.T) {
	c := testnode.Start(t).Client(t)
	ctx := testCtx(t)
	slow := func(v string) client.Loader {
		return func(context.Context, string) (client.Value, error) {
			time.Sleep(100 * time.Microsecond)
			return client.Value{Data: []byte(v), TTL: -1}, nil
		}
	}
	var writes atomic.Bool
	var readers sync.WaitGroup
	for range 8 {
		readers.Go(func() {
			for !writes.Load() {
				if v, err := c.Get(ctx, "k", slow("committed")); err != nil || string(v.Data) != "committed" {
					t.Error(string(v.Data), err)
					return
				}
			}
		})
	}
	for range 100 {
		require.NoError(t, c.Update(ctx, []string{"k"}, func(ctx context.Context, _ client.Intents) error {
			v, err := c.Get(ctx, "k", slow("uncommitted"))
			if string(v.Data) != "uncommitted" {
				t.Error("the write does not see its own change")
			}
			return err
		}))
	}
	writes.Store(true)
	readers.Wait()
}
