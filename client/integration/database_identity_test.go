package integration

import (
	"bytes"
	"context"
	"log/slog"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/internal/test/testnode"
)

// TestSecondDatabaseIsNoticed: two applications with a database each share a cluster by mistake. The second one reads
// without the cache, whatever its namespace, and its updates still work.
func TestSecondDatabaseIsNoticed(t *testing.T) {
	for name, namespace := range map[string]string{"same keys": "", "namespace": "second:"} {
		t.Run(name, func(t *testing.T) {
			n, first, c := newSoldShop(t)
			version, cached := get(t, c, product(0), first.load)
			require.Equal(t, "1", version)
			require.True(t, cached)

			second := newShop(t, 2)
			var log bytes.Buffer
			other := n.Client(t, func(o *client.Options) {
				o.Fencer, o.Namespace, o.Logger = second.fence, namespace, slog.New(slog.NewTextHandler(&log, nil))
			})
			second.install(t, other)
			second.update(t, other, "UPDATE product SET version = 7 WHERE id = 0", product(0))
			for range 2 {
				version, cached = get(t, other, product(0), second.load)
				require.Equal(t, "7", version)
				require.False(t, cached)
			}
			list, err := other.GetMulti(testCtx(t), []string{product(0), product(1)}, func(ctx context.Context, keys []string) (map[string]client.Value, error) {
				values := make(map[string]client.Value)
				for _, key := range keys {
					v, err := second.load(ctx, key)
					require.NoError(t, err)
					values[key] = v
				}
				return values, nil
			})
			require.NoError(t, err)
			require.Equal(t, "7", string(list[product(0)].Value.Data))
			require.Equal(t, "1", string(list[product(1)].Value.Data))
			_, err = other.GetWithLease(testCtx(t), product(0), client.LeaseOptions{})
			require.ErrorIs(t, err, client.ErrOtherDatabase)
			require.NoError(t, other.Close())
			require.Contains(t, log.String(), "leasectl flush")

			_, cached = get(t, c, product(1), first.load)
			require.True(t, cached, "the first application notices nothing")
		})
	}
}

// TestDatabaseMayBeReplaced: after a flush, the cluster belongs to the new database.
func TestDatabaseMayBeReplaced(t *testing.T) {
	n, first, c := newSoldShop(t)
	_, _ = get(t, c, product(0), first.load)
	replaced := newShop(t, 2)
	_, err := replaced.db.Exec("UPDATE product SET version = 5")
	require.NoError(t, err)
	c = n.Client(t, func(o *client.Options) { o.Fencer = replaced.fence })
	replaced.install(t, c)
	_, cached := get(t, c, product(0), replaced.load)
	require.False(t, cached)
	send(t, n, "flush_all\r\n")
	require.Eventually(t, func() bool {
		version, cached := get(t, c, product(0), replaced.load)
		require.Equal(t, "5", version)
		return cached
	}, time.Minute, 20*time.Millisecond)
}

// TestDatabaseIsComparedAgain: the cache may lose the identity, and another application may be the next to store one.
func TestDatabaseIsComparedAgain(t *testing.T) {
	n, s, _ := newSoldShop(t)
	c := n.Client(t, func(o *client.Options) { o.Fencer, o.MapEvery = s.fence, 20*time.Millisecond })
	_, cached := get(t, c, product(0), s.load)
	require.True(t, cached)
	send(t, n, "set leasecache:database 0 0 7\r\nanother\r\n")
	require.Eventually(t, func() bool {
		_, cached := get(t, c, product(0), s.load)
		return !cached
	}, time.Minute, 5*time.Millisecond)
}

// send sends a request of which the reply does not matter.
func send(t *testing.T, n *testnode.Node, request string) {
	nc, err := net.Dial("tcp", n.Addr)
	require.NoError(t, err)
	defer nc.Close()
	_, err = nc.Write([]byte(request))
	require.NoError(t, err)
	_, err = nc.Read(make([]byte, 64))
	require.NoError(t, err)
}

// TestDatabaseWithoutIdentity: a fence of an older release has none.
func TestDatabaseWithoutIdentity(t *testing.T) {
	n, s, c := newSoldShop(t)
	_, err := s.db.ExecContext(context.Background(), "DELETE FROM leasecache_fence WHERE cluster = '(database)'")
	require.NoError(t, err)
	_, cached := get(t, c, product(0), s.load)
	require.True(t, cached)
	again := n.Client(t, func(o *client.Options) { o.Fencer = s.fence })
	_, cached = get(t, again, product(0), s.load)
	require.True(t, cached)
}
