package situations

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
)

const quick = 20 * time.Millisecond

// 100 readers want a row that does not exist: at once, and then 100 a second for 5 s.
func BenchmarkMissingRow(b *testing.B) {
	_, c := start(b, client.Options{})
	q := query{takes: quick, err: client.ErrNotFound}
	read := func(int) { get(b, c, "k", q.load) }
	reportTime(b, slowest(100, 0, read), "slowest-at-once")
	report(b, q.loads.Load(), "loads-at-once")
	reportTime(b, slowest(500, 10*time.Millisecond, read), "slowest-steady")
}

// 20 readers wait for a report that another client loads, while 20 quick keys have two readers each.
func BenchmarkSlowReportBesideQuickKeys(b *testing.B) {
	p, c := start(b, client.Options{})
	other := connect(b, client.Options{Addr: p.Listen})
	slow, q := query{takes: 3 * time.Second}, query{takes: quick}
	var all sync.WaitGroup
	defer all.Wait()
	all.Go(func() { get(b, other, "report", slow.load) })
	time.Sleep(100 * time.Millisecond)
	for range 20 {
		all.Go(func() { get(b, c, "report", slow.load) })
	}
	time.Sleep(200 * time.Millisecond)
	reportTime(b, slowest(40, 0, func(i int) { get(b, c, fmt.Sprint("k", i/2), q.load) }), "slowest-quick-key")
}

// A load takes 2.5 s and its lease 1 s. Two clients read the key 20 times a second for 5 s.
func BenchmarkLoadLongerThanLease(b *testing.B) {
	o := client.Options{Lease: time.Second, MaxWait: 10 * time.Second}
	p, c := start(b, o)
	o.Addr = p.Listen
	clients, q := []*client.Client{c, connect(b, o)}, query{takes: 2500 * time.Millisecond}
	var cached atomic.Int64
	slowest(100, 50*time.Millisecond, func(i int) {
		if get(b, clients[i%2], "k", q.load).Cached {
			cached.Add(1)
		}
	})
	report(b, q.loads.Load(), "loads")
	report(b, cached.Load(), "cached-of-100")
}

// 100 readers read a key without pauses while a write of 1 s holds it. A load takes 10 ms.
func BenchmarkWriteOnHotKey(b *testing.B) {
	_, c := start(b, client.Options{})
	q := query{takes: 10 * time.Millisecond}
	var reads atomic.Int64
	require.NoError(b, c.Update(b.Context(), []string{"k"}, func(context.Context, client.Intents) error {
		end := time.Now().Add(time.Second)
		slowest(100, 0, func(int) {
			for ; time.Now().Before(end); reads.Add(1) {
				get(b, c, "k", q.load)
			}
		})
		return nil
	}))
	report(b, q.loads.Load(), "loads")
	report(b, reads.Load(), "reads")
}
