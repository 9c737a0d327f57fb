package main

import (
	"context"
	"database/sql"
	"errors"
	"path/filepath"
	"testing"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/client/clienttest"
	"github.com/leasecache/leasecache/client/sqlfence"
)

// What the functions of the page about other libraries use.
type (
	gomemcache   struct{}
	redisCache   struct{}
	rueidisaside struct{}
	rockscache   struct{}

	Price struct{ Euro string }
)

// rows is the database.
var (
	rows    map[string]string
	queries int
)

func loadPrice(_ context.Context, _ sqlfence.Conn, id string) (string, error) {
	queries++
	if price, ok := rows[id]; ok {
		return price, nil
	}
	return "", sql.ErrNoRows
}

func TestAfter(t *testing.T) {
	t.Run("gomemcache", func(t *testing.T) { reads(t, gomemcache{}.newPrices, "10", "11") })
	t.Run("go-redis/cache", func(t *testing.T) { reads(t, redisCache{}.newPrices, Price{"10"}, Price{"11"}) })
	t.Run("rueidisaside", func(t *testing.T) { reads(t, rueidisaside{}.newPrices, "10", "11") })
	t.Run("rockscache", func(t *testing.T) { reads(t, rockscache{}.newPrices, "10", "11") })
}

func reads[V comparable](t *testing.T, newPrices func(*client.Client, *sqlfence.Fence) *cache.Cache[string, V], before, after V) {
	ctx := t.Context()
	fence, err := openSQLite(ctx, filepath.Join(t.TempDir(), "shop.db"))
	if err != nil {
		t.Fatal(err)
	}
	prices := newPrices(clienttest.New(t, fence), fence)
	rows, queries = map[string]string{"a": "10"}, 0
	for range 2 {
		if got, err := prices.Get(ctx, "a"); err != nil || got != before || queries != 1 {
			t.Fatalf("%v, %v, %d queries", got, err, queries)
		}
		if _, err := prices.Get(ctx, "b"); !errors.Is(err, cache.ErrNotFound) {
			t.Fatalf("a missing row: %v", err)
		}
		queries = 1
	}
	rows["a"] = "11"
	if err := prices.Invalidate(ctx, "a"); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if got, err := prices.Get(ctx, "a"); err != nil || got != after && got != before {
			t.Fatalf("after the write: %v, %v", got, err)
		}
	}
	if got, err := prices.Get(ctx, "a"); err != nil || got != after || queries != 2 {
		t.Fatalf("in the end: %v, %v, %d queries", got, err, queries)
	}
}
