package gate

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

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
			"too deep":             {func() error { return nest(t.Context(), ofSize(1), 2, 0) }, shortStall, ErrExhausted},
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
