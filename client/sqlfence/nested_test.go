package sqlfence_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/client/sqlfence"
)

// chain returns a cache whose loader of an id reads id/100 inside its transaction, down to 0.
func chain(c *client.Client, s *source) (depths *cache.Cache[int, int]) {
	depths = cache.New(c, "depth", sqlfence.Load(&s.Fence, func(ctx context.Context, _ sqlfence.Conn, id int) (int, error) {
		time.Sleep(5 * time.Millisecond) // so that the pool fills up
		if id == 0 {
			return 1, nil
		}
		n, err := depths.Get(ctx, id/100)
		return n + 1, err
	}))
	return depths
}

func TestNestedLoadsInAFullPool(t *testing.T) {
	test := func(t *testing.T, s *source, _ func(string) string) {
		c := newCache(t).client(t, s, func(o *client.Options) { o.MaxWait = time.Minute })
		s.db.SetMaxOpenConns(4)
		s.db.SetMaxIdleConns(4)
		depths := chain(c, s)
		var all sync.WaitGroup
		for id := 1; id <= 10; id++ {
			for want, id := range []int{0, id, 100 * id} {
				all.Go(func() {
					n, err := depths.Get(ctx(t), id)
					assert.NoError(t, err)
					assert.Equal(t, want+1, n)
				})
			}
			read := func(ctx context.Context, _ sqlfence.ExecQuerier) error {
				_, err := depths.Get(ctx, 50+id)
				return err
			}
			ways := []client.WriteFunc{func(ctx context.Context, in client.Intents) error {
				return s.InTx(ctx, in, func(tx sqlfence.Tx) error { return read(ctx, tx) })
			}}
			for name, write := range writers(s) {
				if name == "Write" || !strings.HasSuffix(t.Name(), "sqlite") { // the others do not queue for SQLite's lock
					ways = append(ways, write(read))
				}
			}
			for _, write := range ways {
				all.Go(func() { assert.NoError(t, c.Update(ctx(t), []string{fmt.Sprint("k", id)}, write)) })
			}
		}
		all.Wait()
	}
	onServers(t, test)
	t.Run("sqlite", func(t *testing.T) { test(t, newSQLite(t), nil) })
}

func TestNestedLoadInAPoolOfOne(t *testing.T) {
	s := newSQLite(t)
	s.db.SetMaxOpenConns(1)
	_, err := chain(newCache(t).client(t, s), s).Get(ctx(t), 1)
	require.ErrorIs(t, err, sqlfence.ErrPoolExhausted)
	require.ErrorContains(t, err, "raise the limit")
}

func TestGetInsideAWriteRaisesNoFence(t *testing.T) {
	s, node := newSQLite(t), newCache(t)
	c := node.client(t, s)
	_, err := c.BeginIntent(ctx(t), "depth:0", client.IntentOptions{})
	require.NoError(t, err)
	node.Restart(t) // the key is in doubt
	c = node.client(t, s)
	require.NoError(t, c.Update(ctx(t), []string{"k"}, s.Write(func(ctx context.Context, _ sqlfence.Conn) error {
		_, err := chain(c, s).Get(ctx, 0)
		return err
	})))
	require.Zero(t, c.Stats().FenceErrors)
	require.EqualValues(t, 1, c.Stats().Bypasses)
}

func TestQueuedWritersLeaveThePoolToReaders(t *testing.T) {
	s := newSQLite(t).installed(t)
	s.db.SetMaxOpenConns(4)
	read := make(chan struct{})
	var all sync.WaitGroup
	defer all.Wait()
	defer close(read)
	for range 20 {
		all.Go(func() {
			assert.NoError(t, s.InTx(ctx(t), intents(t, 3, 1), func(sqlfence.Tx) error { <-read; return nil }))
		})
	}
	time.Sleep(20 * time.Millisecond)
	require.Zero(t, s.value(t))
}
