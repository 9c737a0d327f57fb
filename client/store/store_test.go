package store_test

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/client/clienttest"
	"github.com/leasecache/leasecache/client/store"
	"github.com/leasecache/leasecache/internal/test/bubble"
	"github.com/leasecache/leasecache/internal/test/testnode"
)

func requireItems(t *testing.T, carts *store.Store[int, Cart], id int, items ...int) {
	t.Helper()
	cart, err := carts.Get(t.Context(), id)
	if items == nil {
		require.ErrorIs(t, err, store.ErrNotFound)
		return
	}
	require.NoError(t, err)
	require.Equal(t, items, cart.Items)
}

func TestAnIDThatLosesAFieldIsRefused(t *testing.T) {
	type day struct {
		Shop int
		time.Time
	}
	ctx, c := t.Context(), clienttest.New(t)
	require.NoError(t, store.New[time.Time, int](c, "total", time.Hour).Set(ctx, time.Time{}, 5))
	totals := store.New[day, int](c, "total", time.Hour)
	_, readErr := totals.Get(ctx, day{Shop: 2})
	_, countErr := store.NewCounter[day](c, "visit", 0).Add(ctx, day{}, 1)
	lockErr := store.NewLock[day](c, "job", time.Second).TryDo(ctx, day{}, nil)
	for _, err := range []error{readErr, totals.Set(ctx, day{Shop: 1}, 6), totals.Delete(ctx, day{}), countErr, lockErr} {
		require.ErrorIs(t, err, client.ErrInvalid)
		require.ErrorContains(t, err, "loses its field Shop")
	}
}

func TestCallsAndTheirRequests(t *testing.T) {
	ctx, c := t.Context(), newTampering(t, testnode.Start(t))
	carts := store.New[int, Cart](c.Client, "cart", time.Hour).MayLose()
	requireItems(t, carts, 7)
	require.NoError(t, carts.Add(ctx, 7, Cart{[]int{1}}))
	require.NoError(t, carts.Set(ctx, 7, Cart{[]int{2}}))
	require.Equal(t, "mg ms ms", c.takeSent())
	cart, err := carts.Change(ctx, 7, addItem(3))
	require.NoError(t, err)
	require.Equal(t, []int{2, 3}, cart.Items)
	_, err = carts.Change(ctx, 8, addItem(4))
	require.NoError(t, err)
	require.Equal(t, "mg ms mg ms", c.takeSent())

	require.ErrorIs(t, carts.Add(ctx, 7, Cart{}), store.ErrExists)
	_, err = carts.Change(ctx, 7, func(cart *Cart) error { cart.Items = nil; return io.EOF })
	require.Equal(t, io.EOF, err)
	requireItems(t, carts, 7, 2, 3)
	require.NoError(t, carts.Delete(ctx, 7))
	require.NoError(t, carts.Delete(ctx, 7))
	requireItems(t, carts, 7)
	requireItems(t, carts, 8, 4)
	require.Equal(t, client.StoreStats{Hits: 5, Misses: 3, Writes: 6, Conflicts: 1}, c.Stats().Stores["cart"])
}

func TestOtherClientsShareKeysAndValues(t *testing.T) {
	ctx, n := t.Context(), testnode.Start(t)
	c := n.Client(t, func(o *client.Options) { o.Namespace = "shop/" })
	carts := store.New[int, Cart](c, "cart", 0).MayLose()
	require.NoError(t, carts.Tenant("acme").Set(ctx, 7, Cart{[]int{1}}))
	require.Equal(t, `VA 13 f0 t-1 {"Items":[1]}`, ask(t, n.Addr, "mg shop/cart@acme:7 v f t"))
	requireItems(t, carts, 7)
	ask(t, n.Addr, "set shop/cart:7 16 0 22\r\n"+`{"Items":[5],"Note":1}`)
	requireItems(t, carts, 7, 5)

	logins := store.NewCounter[string](c, "login", time.Minute)
	_, err := logins.Add(ctx, "a b", 12)
	require.NoError(t, err)
	require.Equal(t, "9", ask(t, n.Addr, "decr shop/login:a%20b 3"))
	sum, err := logins.Add(ctx, "a b", 0)
	require.NoError(t, err)
	require.EqualValues(t, 9, sum)
}

func TestTimesToLive(t *testing.T) {
	ctx, server := t.Context(), clienttest.Start(t)
	c := server.Client(client.Options{})
	carts := store.New[int, Cart](c, "cart", time.Minute).MayLose()
	lasting := store.New[int, Cart](c, "lasting", 90*24*time.Hour).MayLose()
	logins := store.NewCounter[int](c, "login", time.Minute)
	count := func() uint64 {
		sum, err := logins.Add(ctx, 1, 1)
		require.NoError(t, err)
		return sum
	}
	require.NoError(t, errors.Join(carts.Set(ctx, 1, Cart{[]int{1}}), carts.Set(ctx, 2, Cart{[]int{2}}), lasting.Set(ctx, 3, Cart{[]int{3}})))
	require.EqualValues(t, 1, count())
	server.Advance(40 * time.Second)
	requireItems(t, carts, 1, 1)
	requireItems(t, carts.Sliding(), 2, 2)
	require.EqualValues(t, 2, count())
	server.Advance(40 * time.Second)
	requireItems(t, carts, 1)
	requireItems(t, carts, 2, 2)
	require.EqualValues(t, 1, count(), "the minute counts from the first")
	require.NoError(t, logins.Delete(ctx, 1))
	require.EqualValues(t, 1, count())
	server.Advance(89 * 24 * time.Hour)
	requireItems(t, lasting, 3, 3)
	server.Advance(2 * 24 * time.Hour)
	requireItems(t, lasting, 3)
}

func TestABadValueLeavesTheStoredOne(t *testing.T) {
	type account struct {
		Note    string
		blocked bool
	}
	ctx, n := t.Context(), testnode.Start(t, func(o *testnode.Options) { o.Server.MaxItem = 4000 })
	c := n.Client(t)
	accounts := store.New[int, account](c, "account", time.Hour).MayLose()
	largest := account{Note: strings.Repeat("x", 4000-len(`{"Note":""}`))}
	require.NoError(t, accounts.Set(ctx, 1, largest))

	err := accounts.Set(ctx, 1, account{Note: largest.Note + "x"})
	require.ErrorIs(t, err, store.ErrTooLarge)
	require.ErrorContains(t, err, "it has 4001 bytes")
	_, err = accounts.Change(ctx, 1, func(a *account) error { a.Note += "x"; return nil })
	require.ErrorIs(t, err, store.ErrTooLarge)
	_, err = accounts.Change(ctx, 1, func(a *account) error { a.blocked = true; return nil })
	require.ErrorIs(t, err, store.ErrCodec)
	require.ErrorContains(t, err, "value.blocked")
	_, err = store.New[int, Cart](c, "account", time.Hour, cache.Gob()).MayLose().Change(ctx, 1, addItem(1))
	require.ErrorIs(t, err, store.ErrCodec)
	require.NotErrorIs(t, err, store.ErrNotFound)
	_, err = store.NewCounter[int](n.Client(t), "account", time.Hour).Add(ctx, 1, 1)
	require.ErrorIs(t, err, store.ErrCodec)
	got, err := accounts.Get(ctx, 1)
	require.NoError(t, err)
	require.Equal(t, largest, got)

	lossy := store.New[int, account](c, "account", time.Hour, cache.AllowLoss("blocked"), cache.Compress(100)).MayLose()
	require.NoError(t, lossy.Set(ctx, 1, account{largest.Note + largest.Note, true}))
	got, err = accounts.Get(ctx, 1)
	require.NoError(t, err)
	require.Len(t, got.Note, 2*len(largest.Note))
}

func TestInvalidArguments(t *testing.T) {
	ctx, c := t.Context(), clienttest.New(t)
	load := func(context.Context, int) (int, error) { return 1, nil }
	cache.New(c, "price", load)
	store.NewLock[int](c, "job", time.Second)
	for cause, s := range map[string]*store.Store[int, Cart]{
		"a cache of this client": store.New[int, Cart](c, "price", 0),
		"a lock of this client":  store.New[int, Cart](c, "job", 0),
		"reserved":               store.New[int, Cart](c, "sql", 0),
		"has no client":          store.New[int, Cart](nil, "cart", 0),
		"time to live":           store.New[int, Cart](c, "cart", -time.Second),
		"only Gob":               store.New[int, Cart](c, "cart", 0, cache.Near()),
		"Normalize needs":        store.New[int, Cart](c, "cart", 0, cache.Normalize(strings.ToLower)),
		"tenant name":            store.New[int, Cart](c, "cart", 0).Tenant(""),
	} {
		_, err := s.Get(ctx, 1)
		require.ErrorIs(t, err, client.ErrInvalid, cause)
		require.ErrorContains(t, err, cause)
	}
	_, err := cache.New(c, "cart", load).Get(ctx, 1)
	require.ErrorContains(t, err, "a store of this client")
	require.ErrorIs(t, store.NewLock[int](c, "job", 0).Do(ctx, 1, nil), client.ErrInvalid)
}

func TestTheValueOfAnotherProgramsCache(t *testing.T) {
	server := clienttest.Start(t)
	_, err := cache.New(server.Client(client.Options{}), "cart", func(context.Context, int) (Cart, error) { return Cart{}, nil }).Get(t.Context(), 1)
	require.NoError(t, err)
	_, err = store.New[int, Cart](server.Client(client.Options{}), "cart", 0).Get(t.Context(), 1)
	require.ErrorContains(t, err, "a typed cache with the same name")
}

func TestALoaderThatReadsAStoreIsNotCached(t *testing.T) {
	ctx, c := t.Context(), clienttest.New(t)
	carts := store.New[int, Cart](c, "cart", time.Hour).MayLose()
	sizes := cache.New(c, "size", func(ctx context.Context, id int) (int, error) {
		cart, err := carts.Get(ctx, id)
		return len(cart.Items), err
	})
	pages := cache.New(c, "page", sizes.Get)
	_, err := pages.Get(ctx, 7)
	require.ErrorIs(t, err, cache.ErrNotFound)
	for want := 1; want < 3; want++ {
		_, err := carts.Change(ctx, 7, addItem(1))
		require.NoError(t, err)
		size, err := pages.Get(ctx, 7)
		require.NoError(t, err)
		require.Equal(t, want, size)
	}
}

func TestACrowdChangesOneValue(t *testing.T) {
	const clients, callers = 4, 100
	n := testnode.Start(t)
	var all sync.WaitGroup
	var instances []*client.Client
	for range clients {
		c := n.Client(t)
		instances = append(instances, c)
		for range callers {
			all.Go(func() {
				_, err := store.New[int, int](c, "sum", time.Hour).MayLose().Change(t.Context(), 1, func(sum *int) error { *sum++; return nil })
				assert.NoError(t, err)
			})
		}
	}
	all.Wait()
	require.Equal(t, "VA 3 400", ask(t, n.Addr, "mg sum:1 v"))
	for _, c := range instances {
		require.Less(t, c.Stats().Stores["sum"].Conflicts, uint64(clients*callers), "one caller of each client competes")
	}
}

// S1: 1 The owner is cut off. 2 Get says "not found". 3 The program starts an empty cart.
func TestSchedule_S1_AnOutageIsNoMiss(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		server := clienttest.Start(t)
		carts := store.New[int, Cart](server.Client(client.Options{Logger: slog.New(slog.DiscardHandler)}), "cart", time.Hour)
		require.NoError(t, carts.Set(t.Context(), 7, Cart{[]int{1}}))
		server.SetFaults(clienttest.Faults{Away: true})
		for _, longest := range []time.Duration{12 * time.Second, time.Second} {
			began := time.Now()
			_, err := carts.Get(t.Context(), 7)
			require.ErrorIs(t, err, client.ErrUnavailable)
			require.Less(t, time.Since(began), longest)
		}
		server.SetFaults(clienttest.Faults{})

		server.SetFaults(clienttest.Faults{Away: true})
		time.AfterFunc(3*time.Second, func() { server.SetFaults(clienttest.Faults{}) })
		_, err := carts.Change(t.Context(), 7, addItem(2))
		require.NoError(t, err, "a short outage")
		requireItems(t, carts, 7, 1, 2)
	})
}

// S2: 1 A change is made, and its reply is lost. 2 It is sent again.
func TestSchedule_S2_ALostReplyIsNotRepeated(t *testing.T) {
	ctx, c := t.Context(), newTampering(t, testnode.Start(t))
	carts, logins := store.New[int, Cart](c.Client, "cart", 0).MayLose(), store.NewCounter[int](c.Client, "login", 0)
	for i, reply := range []string{"", "SERVER_ERROR unavailable: n2: no reply; it is unknown whether it was done"} {
		c.next.Store(&fault{verb: "ma", reply: reply})
		_, err := logins.Add(ctx, i, 1)
		require.ErrorIs(t, err, store.ErrOutcomeUnknown)
		sum, err := logins.Add(ctx, i, 1)
		require.NoError(t, err)
		require.EqualValues(t, 2, sum)

		c.next.Store(&fault{verb: "ms", reply: reply})
		_, err = carts.Change(ctx, i, addItem(1))
		require.ErrorIs(t, err, store.ErrOutcomeUnknown)
		c.next.Store(&fault{verb: "mg", reply: reply})
		requireItems(t, carts, i, 1)
	}
}

// S3: 1 A node without a session refuses a change, and removes the value. 2 The change is repeated, and starts from zero.
func TestSchedule_S3_ARefusalMayHaveRemovedTheValue(t *testing.T) {
	ctx, c := t.Context(), newTampering(t, testnode.Start(t))
	carts, logins := store.New[int, Cart](c.Client, "cart", 0).MayLose(), store.NewCounter[int](c.Client, "login", 0)
	c.next.Store(&fault{"ms", "mn", refusal})
	require.NoError(t, carts.Set(ctx, 7, Cart{[]int{1}}))
	c.next.Store(&fault{"ms", "mn", refusal})
	_, err := carts.Change(ctx, 7, addItem(2))
	require.NoError(t, err, "the value is still there")
	requireItems(t, carts, 7, 1, 2)

	c.next.Store(&fault{"ms", "md cart:7", refusal})
	_, err = carts.Change(ctx, 7, addItem(3))
	require.ErrorIs(t, err, client.ErrUnavailable)
	requireItems(t, carts, 7)

	c.next.Store(&fault{"ma", "mn", refusal})
	_, err = logins.Add(ctx, 7, 1)
	require.ErrorIs(t, err, client.ErrUnavailable)
	require.NotErrorIs(t, err, store.ErrOutcomeUnknown)
}

func TestAKeyThatAcceptsNoStores(t *testing.T) {
	ctx, n := t.Context(), testnode.Start(t)
	c := n.Client(t, func(o *client.Options) { o.RetryFor = 50 * time.Millisecond })
	ask(t, n.Addr, "lw cart:7 F e60000")
	ask(t, n.Addr, "lw login:7 F e60000")
	carts := store.New[int, Cart](c, "cart", 0).MayLose()
	_, changeErr := carts.Change(ctx, 7, addItem(1))
	_, countErr := store.NewCounter[int](c, "login", 0).Add(ctx, 7, 1)
	for _, err := range []error{carts.Set(ctx, 7, Cart{}), carts.Add(ctx, 7, Cart{}), changeErr, countErr} {
		require.ErrorIs(t, err, client.ErrUnavailable)
		require.ErrorContains(t, err, "accepts no stores")
	}
}

type fencerFunc func() error

func (f fencerFunc) Fence(context.Context, string, uint32, uint64) error { return f() }

// 1 A restart leaves a doubt. 2 Carts are stored, and so is a session of a memcached client. 3 A miss raises the fence.
func TestAValueSurvivesTheFence(t *testing.T) {
	ctx, n := t.Context(), testnode.Start(t, func(o *testnode.Options) { o.Cluster.Shards = 1 })
	var fences atomic.Int32
	c := newTampering(t, n, func(o *client.Options) {
		o.RetryFor, o.Logger = 3*time.Second, slog.New(slog.DiscardHandler)
		o.Fencer = fencerFunc(func() error {
			fences.Add(1)
			return nil
		})
	})
	carts := store.New[int, Cart](c.Client, "cart", 0).MayLose()
	ask(t, n.Addr, "lw price:1 F e60000")
	n.Restart(t)
	require.Eventually(t, func() bool { _, err := c.Peek(ctx, "k"); return err == nil }, time.Minute, time.Millisecond)

	require.NoError(t, carts.Set(ctx, 2, Cart{[]int{2}}))
	require.Contains(t, ask(t, n.Addr, "set session:ann 0 0 1\r\nx"), "STORED")
	require.Zero(t, fences.Load(), "a store needs no database")
	_, err := c.Get(ctx, "price:1", func(context.Context, string) (client.Value, error) { return client.Value{}, nil })
	require.NoError(t, err)
	require.Positive(t, fences.Load())
	requireItems(t, carts, 2, 2)
	require.Contains(t, ask(t, n.Addr, "mg session:ann"), "HD")
}

func TestEachTenantHasItsOwnCounters(t *testing.T) {
	ctx := t.Context()
	logins := store.NewCounter[string](clienttest.New(t), "login", time.Minute)
	views := []*store.Counter[string]{logins, logins.Tenant("acme"), logins.Tenant("globex")}
	for i, view := range views {
		_, err := view.Add(ctx, "ann", uint64(i+1))
		require.NoError(t, err)
	}
	require.NoError(t, logins.Tenant("globex").Delete(ctx, "ann"))
	for i, want := range []uint64{1, 2, 0} {
		sum, _, err := views[i].Get(ctx, "ann")
		require.NoError(t, err)
		require.Equal(t, want, sum)
	}
	_, err := logins.Tenant("").Add(ctx, "ann", 1)
	require.ErrorIs(t, err, client.ErrInvalid)
}
