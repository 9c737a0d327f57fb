package client

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// TestConnectionBreaksInBatch: the replies that have arrived count.
func TestConnectionBreaksInBatch(t *testing.T) {
	f := newFake(t)
	f.handle(func(q query) (string, bool) {
		if q.key == "c" {
			return hangUp, true
		}
		return echo(q)
	})
	c := f.client(func(o *Options) { o.RequireCache = true })
	out, err := c.GetMulti(testCtx(t), []string{"a", "b", "c", "d"}, nil)
	require.ErrorIs(t, err, ErrUnavailable)
	require.Equal(t, "value of a", string(out["a"].Value.Data))
	require.Equal(t, "value of b", string(out["b"].Value.Data))
	require.ErrorIs(t, out["c"].Err, ErrUnavailable)
	require.ErrorIs(t, out["d"].Err, ErrUnavailable)
}

// TestValuesOfBatchAreSeparate: the values of a GetMulti share memory, and a caller may still append to one.
func TestValuesOfBatchAreSeparate(t *testing.T) {
	f := newFake(t)
	f.handle(echo)
	out, err := f.client().GetMulti(testCtx(t), []string{"a", "b", "c"}, nil)
	require.NoError(t, err)
	_ = append(out["a"].Value.Data, "and more"...)
	require.Equal(t, "value of b", string(out["b"].Value.Data))
	require.Equal(t, "value of c", string(out["c"].Value.Data))
}

// TestRandomTraffic: callers come one at a time and in crowds, leave early, and meet slow replies and
// closed connections. Every read ends, with its own value or an error.
func TestRandomTraffic(t *testing.T) {
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	var mu sync.Mutex
	random := rand.New(rand.NewPCG(seed, 1))
	roll := func(n int) int {
		mu.Lock()
		defer mu.Unlock()
		return random.IntN(n)
	}
	f := newFake(t)
	f.handle(func(q query) (string, bool) {
		switch roll(300) {
		case 0:
			return hangUp, true
		case 1, 2:
			time.Sleep(time.Duration(roll(15)) * time.Millisecond)
		}
		return echo(q)
	})
	c := f.client(func(o *Options) { o.PoolSize = 2; o.RequireCache = true; o.MapEvery = time.Hour })
	check := func(ctx context.Context, key string, value []byte, err error) {
		if err == nil && string(value) != "value of "+key {
			t.Errorf("%s has %q", key, value)
		}
		if err != nil && ctx.Err() == nil && !errors.Is(err, ErrUnavailable) && !errors.Is(err, ErrClosed) {
			t.Errorf("%s: %v", key, err)
		}
	}
	read := func(name string) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		if roll(5) == 0 {
			time.AfterFunc(time.Duration(roll(400))*time.Microsecond, cancel)
		}
		if roll(4) > 0 {
			v, err := c.Get(ctx, name, nil)
			check(ctx, name, v.Data, err)
			return
		}
		keys := make([]string, 1+roll(40))
		for i := range keys {
			keys[i] = fmt.Sprint(name, "/", i)
		}
		out, _ := c.GetMulti(ctx, keys, nil)
		for _, key := range keys {
			check(ctx, key, out[key].Value.Data, out[key].Err)
		}
	}
	for round := range 60 {
		for i := range roll(40) {
			read(fmt.Sprint("alone:", round, ":", i))
		}
		var crowd sync.WaitGroup
		for g := range roll(20) {
			crowd.Go(func() {
				for i := range 10 {
					read(fmt.Sprint("crowd:", round, ":", g, ":", i))
				}
			})
		}
		if round < 59 {
			crowd.Wait()
			continue
		}
		require.NoError(t, c.Close()) // while the last crowd reads
		crowd.Wait()
	}
	require.Positive(t, c.Stats().Hits)
}
