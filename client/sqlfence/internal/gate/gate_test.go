package gate

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/internal/scope"
	"github.com/leasecache/leasecache/internal/nap"
	"github.com/leasecache/leasecache/internal/test/bubble"
)

// nest runs transactions inside each other. Each takes a while, and then runs two of the next level at once.
func nest(ctx context.Context, g *Gate, levels int, took time.Duration) error {
	if levels == 0 {
		return nil
	}
	return g.Read(ctx, true, func(ctx context.Context, begun func()) error {
		begun()
		time.Sleep(took)
		other := make(chan error)
		go func() { other <- nest(ctx, g, levels-1, took) }()
		return errors.Join(nest(ctx, g, levels-1, took), <-other)
	})
}

func ofSize(n int) *Gate { return New(func() int { return n }) }

func TestEveryDepthThatFitsSucceeds(t *testing.T) {
	for size := 1; size <= 6; size++ {
		for levels := 1; levels <= size; levels++ {
			for _, took := range []time.Duration{time.Millisecond, 1500 * time.Millisecond} {
				bubble.Test(t, func(t *testing.T) {
					g := ofSize(size)
					var all sync.WaitGroup
					for range 12 {
						all.Go(func() { assert.NoError(t, nest(t.Context(), g, levels, took), "%d levels in %d", levels, size) })
					}
					all.Wait()
					require.Zero(t, g.used)
				})
			}
		}
	}
}

func TestWaitsEnd(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		lostContext := func(g *Gate) error {
			return g.Write(t.Context(), func(context.Context) error { return nest(t.Context(), g, 1, 0) })
		}
		takenByProgram := func(ctx context.Context, _ func()) error { <-ctx.Done(); return ctx.Err() }
		for name, c := range map[string]struct {
			run  func() error
			took time.Duration
			want error
		}{
			"too deep": {func() error {
				g := ofSize(1)
				return g.Write(t.Context(), func(ctx context.Context) error { return g.Read(ctx, true, takenByProgram) })
			}, shortStall, ErrExhausted},
			"lost context":         {func() error { return lostContext(ofSize(1)) }, maxStall, ErrExhausted},
			"lost context, spare":  {func() error { return lostContext(ofSize(2)) }, shortStall, nil},
			"taken by the program": {func() error { return ofSize(2).Read(t.Context(), true, takenByProgram) }, maxStall, ErrExhausted},
		} {
			began := time.Now()
			require.ErrorIs(t, c.run(), c.want, name)
			require.Equal(t, c.took, time.Since(began), name)
		}
	})
}

func TestNewLevelsInABusyPool(t *testing.T) {
	for name, root := range map[string]func(*Gate, func(context.Context) error) error{
		"write": func(g *Gate, tx func(context.Context) error) error {
			return g.Write(context.Background(), func(ctx context.Context) error { return client.RolledBack(tx(ctx)) })
		},
		"not repeatable": func(g *Gate, tx func(context.Context) error) error {
			return g.Read(context.Background(), false, func(ctx context.Context, begun func()) error { begun(); return tx(ctx) })
		},
	} {
		bubble.Test(t, func(t *testing.T) {
			g := ofSize(10)
			var chain func(ctx context.Context, levels int) error
			chain = func(ctx context.Context, levels int) error {
				if levels == 0 {
					return nil
				}
				return g.Read(ctx, true, func(ctx context.Context, begun func()) error { begun(); return chain(ctx, levels-1) })
			}
			var all sync.WaitGroup
			read := func(n int) {
				for range n {
					all.Go(func() { assert.NoError(t, nest(t.Context(), g, 1, 100*time.Millisecond)) })
				}
			}
			read(8)
			time.Sleep(time.Millisecond)
			require.NoError(t, root(g, func(ctx context.Context) error { return chain(ctx, 9) }), name)
			all.Wait()
			began := time.Now()
			read(5)
			all.Wait()
			require.Equal(t, 100*time.Millisecond, time.Since(began), "half of the pool is open again")
		})
	}
}

// 1 The database cannot keep up. 2 Each load is admitted just before its deadline. 3 It is cancelled, and fills nothing.
func TestAnOverloadedPoolStillFinishesItsLoads(t *testing.T) {
	const ms, arrivals, connections = time.Millisecond, 10 * time.Second, 2
	for name, c := range map[string]struct {
		statement, deadline, leavesAfter time.Duration
		wasted                           int
	}{
		"usual":           {100 * ms, 800 * ms, time.Hour, 3},
		"slow statements": {450 * ms, 800 * ms, time.Hour, 5},
		"callers leave":   {100 * ms, time.Minute, 800 * ms, 6},
	} {
		bubble.Test(t, func(t *testing.T) {
			g := ofSize(connections + 1)
			var begun, finished atomic.Int64
			var all sync.WaitGroup
			for range arrivals / (10 * ms) {
				all.Go(func() {
					ctx, cancel := context.WithTimeout(scope.EnterLoader(t.Context(), new(scope.Loader)), c.deadline)
					defer cancel()
					defer time.AfterFunc(c.leavesAfter, cancel).Stop()
					_ = g.Read(ctx, true, func(ctx context.Context, connected func()) error { // most of them time out
						connected()
						if ctx.Err() == nil {
							begun.Add(1)
						}
						err := nap.Sleep(ctx, c.statement)
						if err == nil {
							finished.Add(1)
						}
						return err
					})
				})
				time.Sleep(10 * ms)
			}
			all.Wait()
			require.Greater(t, float64(finished.Load()), 0.95*float64(connections*arrivals/c.statement), name)
			require.InDelta(t, begun.Load(), finished.Load(), float64(c.wasted), name)
			require.Zero(t, g.used+g.late.Len())
		})
	}
}

func TestOnlyALateLoadLosesItsTurn(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		g := ofSize(1)
		var order []string
		var all sync.WaitGroup
		start := func(name string, within time.Duration, run func(context.Context, func(context.Context) error) error) {
			all.Go(func() {
				ctx, cancel := context.WithTimeout(t.Context(), within)
				defer cancel()
				assert.NoError(t, run(ctx, func(context.Context) error {
					order = append(order, name)
					time.Sleep(600 * time.Millisecond / time.Duration(len(order)*len(order)))
					return nil
				}))
			})
			time.Sleep(time.Millisecond)
		}
		read := func(ctx context.Context, tx func(context.Context) error) error {
			return g.Read(ctx, true, func(ctx context.Context, begun func()) error {
				begun()
				return tx(ctx)
			})
		}
		start("first", time.Minute, read)
		start("late", time.Second, read)
		start("write", time.Second, g.Write)
		start("patient", time.Minute, read)
		all.Wait()
		require.Equal(t, []string{"first", "write", "late", "patient"}, order)
	})
}

// 1 A job keeps the pool busy. 2 A visitor's load becomes late. 3 The queue is never empty, so that load times out.
func TestAJobStarvesNoVisitor(t *testing.T) {
	const statement = 25 * time.Millisecond
	work := func(ctx context.Context) error { return nap.Sleep(ctx, statement) }
	load := func(ctx context.Context, g *Gate, work func(context.Context) error) error {
		return g.Read(scope.EnterLoader(ctx, new(scope.Loader)), true, func(ctx context.Context, begun func()) error {
			begun()
			return work(ctx)
		})
	}
	loadWithin := func(limit time.Duration, g *Gate) error {
		ctx, cancel := context.WithTimeout(context.Background(), limit)
		defer cancel()
		return load(ctx, g, work)
	}
	for name, job := range map[string]func(*Gate) error{
		"writes":                     func(g *Gate) error { return g.Write(context.Background(), work) },
		"loads without a deadline":   func(g *Gate) error { return load(context.Background(), g, work) },
		"loads with a long deadline": func(g *Gate) error { return loadWithin(time.Hour, g) },
	} {
		for _, oneLeaves := range []bool{false, true} {
			bubble.Test(t, func(t *testing.T) {
				g := ofSize(5)
				var over atomic.Bool
				var workers, visitors sync.WaitGroup
				for range 128 { // so a turn comes after 0.8 s
					workers.Go(func() {
						for !over.Load() {
							assert.NoError(t, job(g))
						}
					})
				}
				time.Sleep(time.Second)
				if oneLeaves {
					ctx, leave := context.WithTimeout(t.Context(), time.Minute)
					assert.Error(t, load(ctx, g, func(ctx context.Context) error {
						leave()
						return ctx.Err()
					}))
				}
				for range 60 {
					visitors.Go(func() { assert.NoError(t, loadWithin(1200*time.Millisecond, g), "%s, one leaves: %t", name, oneLeaves) })
					time.Sleep(100 * time.Millisecond)
				}
				visitors.Wait()
				over.Store(true)
				workers.Wait()
			})
		}
	}
}
