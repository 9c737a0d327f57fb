package main

import (
	"database/sql"
	"errors"
	"path/filepath"
	"testing"
	"time"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/client/clienttest"
)

func TestShop(t *testing.T) {
	ctx := t.Context()
	fence, err := openFence(ctx, filepath.Join(t.TempDir(), "shop.db"))
	if err != nil {
		t.Fatal(err)
	}
	c := clienttest.New(t, fence)
	s := newShop(c, fence)
	costs := func(want int64) {
		t.Helper()
		if p, err := s.products.Get(ctx, 1); err != nil || p.Cents != want {
			t.Fatalf("%+v, %v; want %d", p, err, want)
		}
	}
	costs(120)
	if err := s.setPrice(ctx, 1, 130); err != nil {
		t.Fatal(err)
	}
	costs(130)
	if res, err := c.Peek(ctx, "product:1"); err != nil || res.Status != client.Hit {
		t.Fatalf("the second read did not fill the cache: %+v, %v", res, err)
	}
	if _, err := s.products.Get(ctx, 2); !errors.Is(err, cache.ErrNotFound) {
		t.Fatalf("a missing row: %v", err)
	}
}

// An UPDATE in psql invalidates nothing.
func TestChangePastTheCacheExpires(t *testing.T) {
	ctx, path := t.Context(), filepath.Join(t.TempDir(), "shop.db")
	fence, err := openFence(ctx, path)
	if err != nil {
		t.Fatal(err)
	}
	server := clienttest.Start(t)
	s := newShop(server.Client(client.Options{Fencer: fence}), fence)
	costs := func(want int64) {
		t.Helper()
		if p, err := s.products.Get(ctx, 1); err != nil || p.Cents != want {
			t.Fatalf("%+v, %v; want %d", p, err, want)
		}
	}
	costs(120)
	db, err := sql.Open("sqlite", path)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	if _, err := db.Exec("UPDATE product SET cents = 130"); err != nil {
		t.Fatal(err)
	}
	costs(120)
	server.Advance(10*time.Minute + time.Second)
	costs(130)
}
