package store_test

import (
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/clienttest"
	"github.com/leasecache/leasecache/client/store"
	"github.com/leasecache/leasecache/internal/test/bubble"
	"github.com/leasecache/leasecache/internal/test/testnode"
)

func TestAValueWithItsOwnEnd(t *testing.T) {
	ctx, server := t.Context(), clienttest.Start(t)
	carts := store.New[int, Cart](server.Client(client.Options{}), "cart", time.Hour)
	now := time.Now()
	for id, end := range []time.Time{now, now.Add(time.Minute), {}, now.AddDate(0, 0, 90)} {
		require.NoError(t, carts.Set(ctx, id, Cart{}))
		_, err := carts.Until(end).Change(ctx, id, addItem(id))
		require.NoError(t, err)
	}
	for id, step := range []time.Duration{0, 2 * time.Minute, time.Hour} {
		server.Advance(step)
		requireItems(t, carts, id)
		requireItems(t, carts, id+1, id+1)
	}
}

func TestOneCallerTakesAValue(t *testing.T) {
	ctx, n := t.Context(), testnode.Start(t)
	c := newTampering(t, n)
	resets := store.New[int, int](c.Client, "reset", 0).MayLose()
	others := store.New[int, int](n.Client(t), "reset", 0).MayLose()
	for id := range 100 {
		require.NoError(t, resets.Set(ctx, id, 1))
		other := make(chan int)
		go func() {
			got, _ := others.Take(ctx, id)
			other <- got
		}()
		got, _ := resets.Take(ctx, id)
		require.Equal(t, 1, got+<-other)
	}
	for reply, want := range map[string]error{"": store.ErrOutcomeUnknown, refusal: client.ErrUnavailable} {
		require.NoError(t, resets.Set(ctx, 1, 1))
		c.next.Store(&fault{verb: "md", reply: reply})
		got, err := resets.Take(ctx, 1)
		require.ErrorIs(t, err, want)
		require.Zero(t, got)
	}
	require.NoError(t, resets.Set(ctx, 200, 1))
	c.takeSent()
	_, err := resets.Take(ctx, 200)
	require.NoError(t, err)
	// After the faults above, the client may fetch the shard map with lm at any moment.
	require.Regexp(t, `^(lm )*mg (lm )*md( lm)*$`, c.takeSent())
	_, err = resets.Take(ctx, 200)
	require.ErrorIs(t, err, store.ErrNotFound)
}

func TestACounterTellsItsWindow(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ctx, logins := t.Context(), store.NewCounter[int](clienttest.New(t), "login", time.Minute)
		require.Equal(t, "0 0s <nil>", fmt.Sprint(logins.Get(ctx, 1)))
		require.Equal(t, "0 0s <nil>", fmt.Sprint(logins.Increment(ctx, 1, -1)))
		time.Sleep(20 * time.Second)
		require.Equal(t, "10 1m0s <nil>", fmt.Sprint(logins.Increment(ctx, 1, 10)))
		time.Sleep(20 * time.Second)
		require.Equal(t, "9 40s <nil>", fmt.Sprint(logins.Increment(ctx, 1, -1)))
		require.Equal(t, "9 40s <nil>", fmt.Sprint(logins.Get(ctx, 1)))
		require.Equal(t, "0 40s <nil>", fmt.Sprint(logins.Increment(ctx, 1, math.MinInt64)))
	})
}

func TestChangeKeepsAnotherClientsFlags(t *testing.T) {
	n := testnode.Start(t)
	ask(t, n.Addr, "set cart:7 2 0 2\r\n{}")
	_, err := store.New[int, Cart](n.Client(t), "cart", 0).MayLose().Change(t.Context(), 7, addItem(1))
	require.NoError(t, err)
	require.Equal(t, "HD f2", ask(t, n.Addr, "mg cart:7 f"))
}
