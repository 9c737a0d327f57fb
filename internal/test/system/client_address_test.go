package system

import (
	"io"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/internal/test/process"
)

// testBadAddresses has clients whose address list contains a wrong server.
func testBadAddresses(t *testing.T, c *process.Cluster, db *source) {
	keys := keysOf("f", 1, all(faultShards)...)
	fewRetries := func(o *client.Options) { o.RetryFor = time.Second }
	type badAddress struct{ addr, message string }
	tests := map[string]badAddress{
		"no server": {process.ReserveAddr(t), "connection refused"},
		"garbage":   {garbageServer(t), "violated the protocol"},
	}
	if program, _ := memcached(t); program != "" {
		tests["memcached"] = badAddress{startMemcached(t, program), "does not know the command: it is not leasecached"}
	} else {
		t.Log("no memcached here")
	}
	for name, bad := range tests {
		t.Run(name, func(t *testing.T) {
			a := newApp(t, db, nil, c.Listen(0), bad.addr, c.Listen(1))
			a.awaitMap(t, c, keys)
			for _, key := range keys {
				_, err := a.read(t.Context(), key)
				require.NoError(t, err)
				require.NoError(t, a.update(t.Context(), key))
			}
			require.NoError(t, a.InvalidateTag(t.Context(), "all"))

			a = newApp(t, db, fewRetries, bad.addr)
			_, err := a.read(t.Context(), "f0")
			require.ErrorContains(t, err, bad.message)
			err = a.update(t.Context(), "f0")
			require.ErrorIs(t, err, client.ErrIntentUnavailable)
			require.ErrorContains(t, err, bad.message)
			require.ErrorContains(t, a.Invalidate(t.Context(), "f0"), bad.message)
			_, err = a.Cluster(t.Context())
			require.ErrorContains(t, err, bad.message)
			if name != "memcached" { // which has refused the invalidation for good
				a.closeError = client.ErrUnavailable
			}
		})
	}

	t.Run("another cluster", func(t *testing.T) {
		other := process.Start(t, process.Options{Flags: faultFlags()})
		before := grantedLeases(t, c)
		for range 4 { // the client begins with a random address
			a := newApp(t, db, fewRetries, c.Listen(0), other.Listen)
			_, err := a.read(t.Context(), "f0")
			require.ErrorIs(t, err, client.ErrOtherCluster)
			require.ErrorContains(t, err, c.Listen(0))
			require.ErrorContains(t, err, other.Listen)
			require.ErrorIs(t, a.update(t.Context(), "f0"), client.ErrOtherCluster)
			require.ErrorIs(t, a.Invalidate(t.Context(), "f0"), client.ErrOtherCluster)
			a.closeError = client.ErrUnavailable
		}
		require.Zero(t, metric(t, other, leasesGranted))
		require.Equal(t, before, grantedLeases(t, c), "this cluster got no request either")
	})

	t.Run("another cluster at a node's address", func(t *testing.T) {
		a := newApp(t, db, nil, c.Listen(2), c.Listen(1))
		a.awaitMap(t, c, keys)
		require.NoError(t, c.Nodes[2].Stop())
		other := process.Start(t, process.Options{Flags: faultFlags("--listen", c.Listen(2))})
		for range 3 {
			for _, key := range keys {
				_, err := a.read(t.Context(), key)
				require.NoError(t, err)
				require.NoError(t, a.update(t.Context(), key))
			}
		}
		require.Zero(t, metric(t, other, leasesGranted))
		only := newApp(t, db, fewRetries, c.Listen(2))
		_, err := only.read(t.Context(), "f0")
		require.NoError(t, err)
		require.NotZero(t, metric(t, other, leasesGranted), "the other cluster does serve its own clients")
		require.NoError(t, other.Stop())
		c.Start(2)
	})
}

const leasesGranted = "leasecache_leases_granted_total"

// grantedLeases counts the leases that the nodes have granted.
func grantedLeases(t *testing.T, c *process.Cluster) (n float64) {
	for _, p := range c.Nodes {
		n += metric(t, p, leasesGranted)
	}
	return n
}

// garbageServer replies to everything in another protocol.
func garbageServer(t *testing.T) string {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { ln.Close() })
	go func() {
		for {
			nc, err := ln.Accept()
			if err != nil {
				return
			}
			go func() {
				defer nc.Close()
				buf := make([]byte, 512)
				for {
					if _, err := nc.Read(buf); err != nil {
						return
					}
					if _, err := io.WriteString(nc, "HTTP/1.1 400 Bad Request\r\n\r\n"); err != nil {
						return
					}
				}
			}()
		}
	}()
	return ln.Addr().String()
}
