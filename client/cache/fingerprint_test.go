package cache_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/internal/test/testnode"
)

type (
	untaxed struct{ Cents int }
	taxed   struct{ Cents, Tax int }
)

func TestTypeThatChangesInADeploy(t *testing.T) {
	node := testnode.Start(t)
	a, b := strict(t, node), strict(t, node)
	old, next := cache.New(a, "product", constant([]untaxed{{120}})), cache.New(b, "product", constant([]taxed{{120, 19}}))
	for range 3 {
		require.Equal(t, []untaxed{{120}}, get(t, old, 1))
		for range 2 {
			require.Equal(t, []taxed{{120, 19}}, get(t, next, 1))
		}
	}
	require.Equal(t, []uint64{1, 1}, []uint64{a.Stats().Loads, b.Stats().Loads})

	held, err := b.GetWithLease(testCtx(t), "product:1", client.LeaseOptions{Refresh: time.Hour})
	require.NoError(t, err)
	require.True(t, held.Won)
	hits := a.Stats().Hits
	require.Equal(t, []untaxed{{120}}, get(t, old, 1))
	require.Equal(t, []uint64{1, hits + 1}, []uint64{a.Stats().Loads, a.Stats().Hits}, "it does not wait for the other release")
}

func TestWhatChangesAFingerprint(t *testing.T) {
	type renamed struct {
		Tax   int `db:"vat"`
		Cents int
	}
	type retagged struct {
		Cents int
		Tax   int `json:"vat"`
	}
	flags := keeps(t, taxed{}).Flags
	require.Equal(t, flags, keeps(t, &renamed{}).Flags)
	require.NotEqual(t, flags, keeps(t, retagged{}).Flags)
	require.NotEqual(t, flags, keeps(t, struct{ Cents, Tax float64 }{}).Flags)
	require.NotEqual(t, flags, keeps(t, taxed{}, cache.Gob()).Flags)
	require.Zero(t, keeps(t, taxed{}, cache.NoFingerprint()).Flags)
	require.EqualValues(t, 1<<28|3, keeps(t, taxed{}, cache.NoFingerprint(), cache.Version(3)).Flags)
}

func TestValueFromBeforeTagged(t *testing.T) {
	price := 120
	plain := cache.New(strict(t, testnode.Start(t)), "price", func(context.Context, int) (int, error) { return price, nil })
	get(t, plain, 1)
	tagged := plain.Tagged(func(int, int) []string { return []string{"all"} })
	require.NoError(t, tagged.UpdateTag(testCtx(t), "all", func(context.Context, client.Intents) error { price = 130; return nil }))
	require.Equal(t, 130, get(t, tagged, 1))
}

// These are the flags of 0.2.0 and 0.3.0.
func TestValuesWithoutAFingerprintAreHits(t *testing.T) {
	c := strict(t, testnode.Start(t))
	for version, flags := range []uint32{0, 1<<28 | 1} {
		store(t, c, "product:1", `{"Cents":120}`, client.FillOptions{Flags: flags, TTL: time.Hour})
		require.Equal(t, untaxed{120}, get(t, cache.New(c, "product", constant(untaxed{}), cache.Version(uint16(version))), 1))
	}
}

func TestTwoCachesOfOneName(t *testing.T) {
	node := testnode.Start(t)
	c := connect(t, node)
	a, b := cache.New(c, "product", constant(untaxed{1})), cache.New(c, "product", constant(taxed{2, 3}))
	require.Equal(t, map[string]uint64{"shared kind": 1}, c.Stats().Warnings)
	var readers sync.WaitGroup
	for range 16 {
		readers.Go(func() {
			for range 30 {
				require.Equal(t, untaxed{1}, get(t, a, 1))
				require.Equal(t, taxed{2, 3}, get(t, b, 1))
			}
		})
	}
	readers.Wait()

	c = strict(t, node)
	cache.New(c, "product", constant(untaxed{}))
	_, err := cache.New(c, "product", constant(taxed{})).Get(testCtx(t), 1)
	require.ErrorIs(t, err, client.ErrStrict)
}
