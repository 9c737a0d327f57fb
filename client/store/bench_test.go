package store_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/bradfitz/gomemcache/memcache"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/store"
	"github.com/leasecache/leasecache/internal/test/process"
)

// BenchmarkBesideGomemcache lets 64 callers read or store a cart as JSON, on three nodes. gomemcache gets all their addresses.
func BenchmarkBesideGomemcache(b *testing.B) {
	const callers, keys = 64, 10_000
	nodes := startCluster(b)
	c, err := client.New(client.Options{Addr: nodes.Listen(0)})
	require.NoError(b, err)
	defer c.Close()
	ctx, cart := b.Context(), Cart{[]int{1, 2, 3}}
	carts := store.New[int, Cart](c, "cart", time.Hour).MayLose()
	declare := exec.Command(process.Binary(b, "leasectl"), "--server", nodes.Admin(0), "durable", "add", "durable:")
	output, err := declare.CombinedOutput()
	require.NoError(b, err, "%s", output)
	durable := store.New[int, Cart](c, "durable", time.Hour)
	plain := memcache.New(nodes.Listen(0), nodes.Listen(1), nodes.Listen(2))
	plain.MaxIdleConns, plain.Timeout = callers, time.Minute
	for id := range keys {
		require.NoError(b, carts.Set(ctx, id, cart))
		require.NoError(b, durable.Set(ctx, id, cart))
	}
	for _, call := range []struct {
		name string
		do   func(id int) error
	}{
		{"Get/store", func(id int) error { _, err := carts.Get(ctx, id); return err }},
		{"Get/durable", func(id int) error { _, err := durable.Get(ctx, id); return err }},
		{"Get/gomemcache", func(id int) error {
			it, err := plain.Get("cart:" + strconv.Itoa(id))
			if err != nil {
				return err
			}
			return json.Unmarshal(it.Value, new(Cart))
		}},
		{"Set/store", func(id int) error { return carts.Set(ctx, id, cart) }},
		{"Set/durable", func(id int) error { return durable.Set(ctx, id, cart) }},
		{"Set/gomemcache", func(id int) error {
			data, _ := json.Marshal(cart)
			return plain.Set(&memcache.Item{Key: "cart:" + strconv.Itoa(id), Value: data, Expiration: 3600})
		}},
	} {
		b.Run(call.name, func(b *testing.B) {
			before := forwarded(b, nodes)
			var next atomic.Int64
			var all sync.WaitGroup
			for range callers {
				all.Go(func() {
					for n := int(next.Add(1)); n <= b.N; n = int(next.Add(1)) {
						if err := call.do(n % keys); err != nil {
							b.Error(err)
						}
					}
				})
			}
			all.Wait()
			b.ReportMetric(float64(forwarded(b, nodes)-before)/float64(b.N), "forwarded/op")
		})
	}
}

func forwarded(t testing.TB, nodes *process.Cluster) (sum int) {
	for i := range nodes.Nodes {
		reply, err := http.Get("http://" + nodes.Admin(i) + "/metrics")
		require.NoError(t, err)
		text, err := io.ReadAll(reply.Body)
		require.NoError(t, errors.Join(err, reply.Body.Close()))
		_, rest, _ := strings.Cut(string(text), `leasecache_forwards_total{result="done"} `)
		var n float64
		_, err = fmt.Sscan(rest, &n)
		require.NoError(t, err)
		sum += int(n)
	}
	return sum
}
