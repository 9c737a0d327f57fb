package clienttest_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/clienttest"
	"github.com/leasecache/leasecache/internal/test/bubble"
)

// inBubble runs a test in which clients retry for seconds, and that takes no time.
func inBubble(t *testing.T, test func(*testing.T)) {
	t.Parallel()
	bubble.Test(t, test)
}

func TestAway(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cache, db := clienttest.Start(t), newDatabase("10")
		c := cache.Client(client.Options{})
		db.reads(t, c, "10", true)

		cache.SetFaults(clienttest.Faults{Away: true})
		db.reads(t, c, "10", false)
		db.reads(t, cache.Client(client.Options{}), "10", false)
		require.ErrorIs(t, c.Invalidate(t.Context(), key), client.ErrUnavailable)
		err := c.Update(t.Context(), []string{key}, func(context.Context, client.Intents) error {
			t.Error("written without an intent")
			return nil
		})
		require.ErrorIs(t, err, client.ErrIntentUnavailable)
		db.loaded(t, 3)

		cache.SetFaults(clienttest.Faults{})
		db.reads(t, c, "10", true)
		db.loaded(t, 0)
	})
}

func TestAwayAtAnAddress(t *testing.T) {
	t.Parallel()
	cache := clienttest.Start(t)
	c, err := client.New(client.Options{Addr: cache.Addr()})
	require.NoError(t, err)
	defer c.Close()
	_, err = c.Peek(t.Context(), key)
	require.NoError(t, err)
	cache.SetFaults(clienttest.Faults{Away: true})
	for range 2 { // on the old connection, then on a new one
		_, err = c.Peek(t.Context(), key)
		require.ErrorIs(t, err, client.ErrUnavailable)
	}
}

func TestLostReplies(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cache, db := clienttest.Start(t), newDatabase("10")
		c := cache.Client(client.Options{})
		lose := func() { cache.SetFaults(clienttest.Faults{LoseReplies: true}) }
		restore := func() { cache.SetFaults(clienttest.Faults{}) }

		v, err := c.Get(t.Context(), key, func(ctx context.Context, key string) (client.Value, error) {
			lose()
			return db.load(ctx, key)
		})
		require.NoError(t, err)
		require.False(t, v.Cached, "the reply to the fill arrived")
		restore()
		db.reads(t, c, "10", true)
		db.loaded(t, 1) // as the fill was executed

		lose()
		require.ErrorIs(t, c.Invalidate(t.Context(), key), client.ErrUnavailable)
		restore()
		db.reads(t, c, "10", true)
		db.loaded(t, 1) // as the value was invalidated

		err = c.Update(t.Context(), []string{key}, func(_ context.Context, in client.Intents) error {
			lose()
			return db.write(in, "11")
		})
		require.NoError(t, err)
		require.EqualValues(t, 1, c.Stats().Unsettled, "the reply to the end of the intent arrived")
		restore()
		db.reads(t, c, "11", true) // as the intent has ended
	})
}

func TestDelay(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cache, db := clienttest.Start(t), newDatabase("10")
		c := cache.Client(client.Options{RequestTimeout: time.Second})
		db.reads(t, c, "10", true)
		took := func(read func()) time.Duration {
			begun := time.Now()
			read()
			return time.Since(begun)
		}

		cache.SetFaults(clienttest.Faults{Delay: 100 * time.Millisecond})
		require.Equal(t, 100*time.Millisecond, took(func() { db.reads(t, c, "10", true) }))
		db.loaded(t, 1)

		cache.SetFaults(clienttest.Faults{Delay: time.Minute})
		require.Equal(t, time.Second, took(func() { db.reads(t, c, "10", false) }), "not the RequestTimeout")
		db.loaded(t, 1)

		cache.SetFaults(clienttest.Faults{})
		require.Zero(t, took(func() { db.reads(t, c, "10", true) }))
		db.loaded(t, 0)
	})
}
