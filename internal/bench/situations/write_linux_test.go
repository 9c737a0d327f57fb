package situations

import (
	"context"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlfence"
)

// A cached product is read after each of 100 writes that fail.
func BenchmarkRollback(b *testing.B) {
	s := openShop(b, client.Options{})
	s.price(b, "1")
	s.loads.Store(0)
	for range 100 {
		require.True(b, client.IsRolledBack(s.Update(b.Context(), []string{"1"}, s.write("UPDATE product SET cents = NULL WHERE id = 1"))))
		s.price(b, "1")
	}
	report(b, s.loads.Load(), "loads-of-100")
}

// The figures are medians of five updates. The transaction has only the check of the fence.
func BenchmarkUpdateOf15000KeysIn16384Shards(b *testing.B) {
	s := openShop(b, client.Options{Intent: time.Minute, RetryFor: time.Minute}, "--shards", "16384", "--memory", "1GiB")
	keys := make([]string, 15_000)
	for i := range keys {
		keys[i] = strconv.Itoa(i)
	}
	var checks, updates []time.Duration
	write := func(ctx context.Context, in client.Intents) (err error) {
		checks = append(checks, timed(func() { err = s.fence.InTx(ctx, in, func(sqlfence.Tx) error { return nil }) }))
		return err
	}
	for range 5 {
		updates = append(updates, timed(func() { require.NoError(b, s.Update(b.Context(), keys, write)) }))
	}
	slices.Sort(checks)
	slices.Sort(updates)
	reportTime(b, checks[len(checks)/2], "transaction")
	reportTime(b, updates[len(updates)/2], "update")
}

// One statement changes 20,000 rows, of which 200 are cached.
func BenchmarkManyRowsByTag(b *testing.B) {
	s := openShop(b, client.Options{})
	count := func(cents string) (n int) {
		for id := 1; id <= products; id += products / 200 {
			if got, cached := s.price(b, strconv.Itoa(id)); got == cents && cached {
				n++
			}
		}
		return n
	}
	require.Equal(b, 200, count("120"))
	reportTime(b, timed(func() {
		require.NoError(b, s.UpdateTags(b.Context(), []string{"catalogue"}, nil, s.write("UPDATE product SET cents = 130")))
	}), "update")
	report(b, count("130"), "new-prices-of-200")
}

// A statement takes 5 s under an intent of 1 s.
func BenchmarkIntentEndsInsideTransaction(b *testing.B) {
	s := openShop(b, client.Options{Intent: time.Second})
	var err error
	reportTime(b, timed(func() { err = s.Update(b.Context(), []string{"1"}, s.write("SELECT pg_sleep(5)")) }), "until-error")
	require.ErrorIs(b, err, client.ErrIntentEnding)
	b.Log(err)
}

// An UPDATE bypasses the cache, whose values live for 2 s.
func BenchmarkUpdateInPsql(b *testing.B) {
	s := openShop(b, client.Options{TTL: 2 * time.Second})
	_, cached := s.price(b, "1")
	require.True(b, cached)
	s.exec(b, "UPDATE product SET cents = 130 WHERE id = 1")
	reportTime(b, until(b, func() bool {
		cents, _ := s.price(b, "1")
		return cents == "130"
	}), "until-new-price")
}
