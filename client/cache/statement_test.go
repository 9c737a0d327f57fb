package cache_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/client/clienttest"
	"github.com/leasecache/leasecache/client/internal/typed"
	"github.com/leasecache/leasecache/internal/reserved"
)

// release is a program whose loader has a statement, unless that is empty. It has no row if its price is 0.
type release struct {
	*cache.Cache[int, int]
	loads int
}

func newRelease(server *clienttest.Cache, statement string, price int, options ...cache.Option) *release {
	r := new(release)
	load := func(context.Context, int) (int, error) {
		if r.loads++; price == 0 {
			return 0, cache.ErrNotFound
		}
		return price, nil
	}
	if statement != "" {
		load = typed.WithStatement(statement, load)
	}
	r.Cache = cache.New(server.Client(client.Options{}), "price", load, options...)
	return r
}

func (r *release) price(t *testing.T) int {
	price, err := r.Get(t.Context(), 1)
	if err != nil {
		require.ErrorIs(t, err, cache.ErrNotFound)
	}
	return price
}

func TestEachStatementGetsItsOwnResult(t *testing.T) {
	for _, prices := range [][2]int{{100, 200}, {100, 0}, {0, 200}} {
		server := clienttest.Start(t)
		before, after := newRelease(server, "before", prices[0]), newRelease(server, "after", prices[1])
		for range 3 {
			require.Equal(t, prices, [2]int{before.price(t), after.price(t)})
		}
	}
}

func TestAMissingRowObeysTheVersion(t *testing.T) {
	for _, option := range []cache.Option{cache.Compress(100), cache.NoFingerprint()} {
		for _, prices := range [][2]int{{100, 0}, {0, 200}} {
			server := clienttest.Start(t)
			before, after := newRelease(server, "", prices[0], option), newRelease(server, "", prices[1], option, cache.Version(2))
			for range 3 {
				require.Equal(t, prices, [2]int{before.price(t), after.price(t)})
			}
		}
	}
}

// The loader without a statement stores what 0.15.0 does.
func TestAProgramWithoutTheStatementSharesItsValues(t *testing.T) {
	for _, price := range []int{100, 0} {
		server := clienttest.Start(t)
		own, wrapped := newRelease(server, "statement", price, cache.Version(3)), newRelease(server, "", price, cache.Version(3))
		for range 10 {
			require.Equal(t, []int{price, price}, []int{own.price(t), wrapped.price(t)})
		}
		require.Equal(t, 2, own.loads+wrapped.loads)
	}
}

func TestAMissingRowOfTheLastRelease(t *testing.T) {
	server := clienttest.Start(t)
	store(t, server.Client(client.Options{}), "price:1", "", client.FillOptions{Flags: reserved.FlagMissing})
	require.Zero(t, newRelease(server, "statement", 100).price(t))
	require.Equal(t, 100, newRelease(server, "statement", 100, cache.Version(1)).price(t))
}

func TestTwoTypesOfOneShapeUnderOneName(t *testing.T) {
	type cents int
	type stock int
	c := clienttest.New(t)
	prices, stocks := cache.New(c, "item", constant(cents(120))), cache.New(c, "item", constant(stock(3)))
	for range 2 {
		require.EqualValues(t, 120, get(t, prices, 1))
		require.EqualValues(t, 3, get(t, stocks, 1))
	}
}
