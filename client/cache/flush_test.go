package cache_test

import (
	"context"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/internal/test/testnode"
)

func TestFlush(t *testing.T) {
	c, version := testnode.Start(t).Client(t, func(o *client.Options) { o.Namespace = "shop/" }), 1
	load := func(context.Context, string) (int, error) { return version, nil }
	users, others := cache.New(c, "user", load), cache.New(c, "users", load)
	read := func() []int {
		return []int{get(t, users, "a"), get(t, users.Tenant("t"), "a"), get(t, users.Tenant("t"), strings.Repeat("a", 300)), get(t, others, "a")}
	}
	read()
	version++
	require.NoError(t, users.Flush(testCtx(t)))
	require.ErrorIs(t, c.FlushPrefix(testCtx(t), ""), client.ErrInvalid)
	require.Equal(t, []int{2, 2, 2, 1}, read())
}
