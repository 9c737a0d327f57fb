package store_test

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/client/store"
	"github.com/leasecache/leasecache/internal/test/process"
	"github.com/leasecache/leasecache/internal/test/testnode"
)

func TestOnlyWritesOfStoresAndLocksNeedADurableName(t *testing.T) {
	ctx, n := t.Context(), testnode.Start(t)
	c := newTampering(t, n, func(o *client.Options) { o.Namespace = "shop:" })
	carts, jobs := store.New[int, Cart](c.Client, "cart", time.Hour), store.NewLock[int](c.Client, "job", time.Hour)
	const rounds = 500
	for range rounds {
		_, changeErr := carts.Change(ctx, 1, nil)
		for _, err := range []error{carts.Set(ctx, 1, Cart{}), carts.Add(ctx, 1, Cart{}), changeErr} {
			require.ErrorIs(t, err, store.ErrNotDurable)
			require.ErrorContains(t, err, "`leasectl durable add shop:cart:`")
		}
	}
	require.Regexp(t, `^lm( lm)*$`, c.takeSent())
	require.Less(t, c.Stats().Maps, uint64(rounds))
	require.ErrorContains(t, jobs.Tenant("acme").Do(ctx, 1, nil), "`leasectl durable add shop:job@`")
	require.ErrorIs(t, jobs.TryDo(ctx, 1, nil), store.ErrNotDurable)
	require.NoError(t, jobs.MayLose().Tenant("acme").Do(ctx, 1, func(context.Context, uint64) error { return nil }))

	for id := range 3 {
		require.NoError(t, carts.MayLose().Set(ctx, id, Cart{[]int{7}}))
		requireItems(t, carts.Sliding(), id, 7)
	}
	_, takeErr := carts.Take(ctx, 0)
	_, countErr := store.NewCounter[int](c.Client, "visit", 0).Add(ctx, 1, 1)
	require.NoError(t, errors.Join(takeErr, countErr, carts.Delete(ctx, 1), carts.Until(time.Unix(1, 0)).Set(ctx, 2, Cart{})))
	for id := range 3 {
		requireItems(t, carts, id)
	}
	require.Empty(t, c.Stats().Warnings)
}

func TestAnOutageIsNoRefusal(t *testing.T) {
	n := testnode.Start(t)
	require.NoError(t, n.Stop())
	c := n.Client(t, func(o *client.Options) { o.RetryFor, o.Logger = 50*time.Millisecond, slog.New(slog.DiscardHandler) })
	require.ErrorIs(t, store.New[int, Cart](c, "cart", 0).Set(t.Context(), 1, Cart{}), client.ErrUnavailable)
}

func TestWritesFailAtOnceInALongOutage(t *testing.T) {
	process.NeedsTime(t)
	const retryFor = 2 * time.Second
	n := testnode.Start(t)
	require.NoError(t, n.Stop())
	c := n.Client(t, func(o *client.Options) { o.RetryFor, o.Logger = retryFor, slog.New(slog.DiscardHandler) })
	carts := store.New[int, Cart](c, "cart", 0)
	require.ErrorIs(t, carts.Set(t.Context(), 1, Cart{}), client.ErrUnavailable)

	ctx, cancel := context.WithTimeout(t.Context(), retryFor)
	defer cancel()
	require.ErrorIs(t, carts.Set(ctx, 1, Cart{}), client.ErrUnavailable)
	require.NoError(t, ctx.Err())
}

func TestANodeWithoutADirectoryNeedsNoDeclaration(t *testing.T) {
	process.NeedsTime(t)
	s := newShop(t, process.Start(t, process.Options{Flags: []string{"--ephemeral"}}).Listen)
	require.NoError(t, store.New[int, Cart](s.Client, "cart", 0).Set(t.Context(), 1, Cart{}))
}

// One program has a store, and another one a typed cache of the same name.
func TestATypedCacheLeavesDurableValues(t *testing.T) {
	ctx, nodes := t.Context(), startCluster(t)
	leasectl(t, nodes.Admin(0), "durable", "add", "cart:")
	owner, other := newShop(t, nodes.Listen(0)), newShop(t, nodes.Listen(1))
	owner.forAll(func(ctx context.Context, id int) error { return owner.carts.Set(ctx, id, Cart{[]int{id}}) })

	c, err := client.New(client.Options{Addr: nodes.Listen(1), RequestTimeout: time.Minute, Logger: slog.New(slog.DiscardHandler)})
	require.NoError(t, err)
	rows := cache.New(c, "cart", func(context.Context, int) (int, error) { return 0, nil })
	announcing := func(announce func(context.Context) error) client.WriteFunc {
		return func(ctx context.Context, in client.Intents) error {
			in.AcceptAnnounced()
			announceErr := announce(ctx)
			_, err := in.OpenAnnounced(ctx)
			return errors.Join(announceErr, err)
		}
	}
	ended, cancel := context.WithCancel(ctx)
	cancel()
	require.NoError(t, rows.Invalidate(ctx, 0))
	require.Error(t, rows.Invalidate(ended, 1), "the client repeats it")
	require.NoError(t, rows.Flush(ctx))
	require.NoError(t, rows.Update(ctx, 2, announcing(func(ctx context.Context) error {
		return errors.Join(rows.Announce(ctx, 3), rows.Invalidate(ctx, 4), rows.Flush(ctx), client.Announce(ctx, "cart:10"))
	}), rows.Also(5)))

	require.NoError(t, c.Update(ctx, []string{"cart:11"}, announcing(func(context.Context) error { return nil }), rows.Also(6)))
	require.NoError(t, other.Invalidate(ctx, "cart:12"))
	require.Error(t, c.Invalidate(ended, "cart:13"))
	require.NoError(t, c.Close())
	leasectl(t, nodes.Admin(2), "invalidate", "cart:14")
	require.Equal(t, "DELETED", ask(t, nodes.Listen(2), "delete cart:15"))
	for node := range 3 { // two of them forward it
		require.Regexp(t, "^HD", ask(t, nodes.Listen(node), "ld cart:7 C"))
	}
	for id := range ids {
		if id >= 10 && id <= 15 {
			requireItems(t, owner.carts, id)
		} else {
			requireItems(t, owner.carts, id, id)
		}
	}
}
