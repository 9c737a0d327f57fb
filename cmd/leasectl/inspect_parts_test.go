package main

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/internal/test/process"
)

func TestInspectFindsPartsInANamespaceWithoutAMapping(t *testing.T) {
	t.Parallel()
	node := process.Start(t, process.Options{})
	c, err := client.New(client.Options{Addr: node.Listen, Namespace: "shop/", RequestTimeout: time.Minute})
	require.NoError(t, err)
	defer c.Close()
	inspect := func() string {
		var out strings.Builder
		require.Zero(t, run(t.Context(), []string{"--server", node.Admin, "inspect", "shop/sum:1"}, &out, &out))
		return out.String()
	}
	prices := cache.New(c, "price", func(_ context.Context, id int) (int, error) { return id, nil })
	var loading string
	_, err = cache.New(c, "sum", func(ctx context.Context, _ int) (int, error) {
		loading = inspect()
		first, err := prices.Get(ctx, 1)
		second, other := prices.Get(ctx, 2)
		return first + second, errors.Join(err, other)
	}).Get(t.Context(), 1)
	require.NoError(t, err)
	require.Contains(t, loading, "held by 127.0.0.1:")
	require.Regexp(t, `reader +hit`, inspect())
	require.NoError(t, c.Invalidate(t.Context(), "price:1"))
	require.Regexp(t, `(?s)a part has changed.*changed: price \(shop/price:1\)\s+same: price \(shop/price:2\)`, inspect())
	require.NoError(t, c.Invalidate(t.Context(), "price:2"))
	require.Contains(t, inspect(), "a part has changed")
}
