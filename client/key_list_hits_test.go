package client_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/internal/test/testnode"
)

// ownNames is a loader whose values are their keys.
func ownNames(_ context.Context, keys []string) (map[string]client.Value, error) {
	values := make(map[string]client.Value)
	for _, key := range keys {
		values[key] = client.Value{Data: []byte(key)}
	}
	return values, nil
}

// filled returns a client of a new server that has n keys of this length. The replies arrive in pieces of any size.
func filled(t *testing.T, n, length int) (*client.Client, []string) {
	c := testnode.Start(t).Client(t, func(o *client.Options) {
		o.Namespace, o.RequireCache, o.RequestTimeout, o.StallTimeout = "shop:", true, time.Minute, time.Minute
		o.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
			nc, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
			return inPieces{nc}, err
		}
	})
	var keys []string
	for _, i := range rand.Perm(n) {
		keys = append(keys, fmt.Sprintf("%0*d", length, i))
	}
	for some := range slices.Chunk(keys, 1000) { // the server limits the open leases
		_, err := c.GetMulti(t.Context(), some, ownNames, client.WithLease(time.Minute))
		require.NoError(t, err)
	}
	return c, keys
}

type inPieces struct{ net.Conn }

func (c inPieces) Read(b []byte) (int, error) { return c.Conn.Read(b[:min(len(b), 1+rand.N(2000))]) }

func requireHits(t *testing.T, c *client.Client, keys []string) {
	before := c.Stats().Hits
	all, err := c.GetMulti(t.Context(), keys, ownNames)
	require.NoError(t, err)
	require.EqualValues(t, len(keys), c.Stats().Hits-before)
	for _, key := range keys {
		require.Equal(t, key, string(all[key].Value.Data))
	}
}

func TestHitsOfManyOrLongKeys(t *testing.T) {
	for n, length := range map[int]int{5000: 1, 500: 240} { // more than a connection takes at once; longer than a list
		c, keys := filled(t, n, length)
		requireHits(t, c, keys)
	}
}

// TestAbandonedListsDoNotMixHits: callers leave at any moment, and overwrite their keys at once.
func TestAbandonedListsDoNotMixHits(t *testing.T) {
	c, keys := filled(t, 200, 1)
	var callers sync.WaitGroup
	for range 16 {
		callers.Go(func() {
			for i := range 16 {
				ctx, cancel := context.WithCancel(t.Context())
				time.AfterFunc(rand.N(time.Microsecond<<i), cancel)
				own := slices.Clone(keys[rand.N(100):][:100])
				all, _ := c.GetMulti(ctx, own, ownNames)
				for _, key := range own {
					if r := all[key]; r.Err == nil && string(r.Value.Data) != key || r.Err != nil && ctx.Err() == nil {
						t.Errorf("%s: %+v", key, r)
					}
				}
				clear(own)
			}
		})
	}
	callers.Wait()
	requireHits(t, c, keys)
}
