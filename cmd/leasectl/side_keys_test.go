package main

import (
	"context"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/internal/test/process"
)

func TestToolsExplainSideKeys(t *testing.T) {
	t.Parallel()
	node := process.Start(t, process.Options{})
	c, err := client.New(client.Options{Addr: node.Listen, Namespace: "shop/", RequestTimeout: time.Minute})
	require.NoError(t, err)
	defer c.Close()
	ask := func(args ...string) string {
		var out strings.Builder
		run(t.Context(), append([]string{"--server", node.Admin}, args...), &out, &out)
		return out.String()
	}
	load := func(_ context.Context, id int) (int, error) { return id, nil }
	old, next := cache.New(c, "price", load), cache.New(c, "price", load, cache.Version(1))
	read := func(from *cache.Cache[int, int]) {
		_, err := from.Get(t.Context(), 1)
		require.NoError(t, err)
	}
	read(old)
	for began := time.Now(); !strings.Contains(ask("doctor"), "Note: Two releases"); time.Sleep(50 * time.Millisecond) {
		require.Less(t, time.Since(began), time.Minute)
		read(next)
	}
	require.NotContains(t, ask("doctor"), "seldom hits")

	listed := regexp.MustCompile(`memory,side-key +\S+ +(shop/price:1%r\w{8})`).FindStringSubmatch(ask("keys", "shop/"))
	require.NotNil(t, listed, ask("keys", "shop/"))
	require.Regexp(t, `(?s)reader +hit.*another one has shop/price:1;.*same: price \(shop/price:1\)`, ask("inspect", listed[1]))
	require.NoError(t, old.Invalidate(t.Context(), 1))
	read(old)
	require.Contains(t, ask("inspect", listed[1]), "a part has changed")
}
