package gate

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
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
