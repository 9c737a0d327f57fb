package server

import (
	"fmt"
	"io"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/process"
	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/server/owner"
	"github.com/leasecache/leasecache/shard"
)

// held returns the number of late replies of all connections, and the bytes they keep.
func (s *Server) held() (open, bytes int) {
	for _, c := range s.transport.Conns() {
		open, bytes = open+c.Waiting, bytes+c.Held
	}
	return open, bytes
}

// A fill answers all parked reads, each with a copy of the value:
//
//	1 Client C sends 200 `lg k v w60000` and reads nothing. 2 The holder fills k with 1 MiB. 3 All 200
//	replies are in C's queue.
//
// Above the limit of a connection, the reply is WT with a short time, so that the client retries.
func TestCopiesOfOneFillForAConnectionAreBounded(t *testing.T) {
	s := start(t, nil)
	holder, p := dial(t, s), dial(t, s)
	token := holder.lease("k")
	const readers = 200
	value := strings.Repeat("v", 1<<20)
	p.send(strings.Repeat("lg k v w60000\n", readers))
	require.Eventually(t, func() bool { return s.Snapshot().Leases.Parked == readers }, time.Minute, time.Millisecond)
	holder.send(fmt.Sprintf("ls k %d L%s\n%s\n", len(value), token, value))
	holder.expect("HD")
	_, held := s.held()
	require.Less(t, held, 2*maxHeld)

	values, retries := 0, 0
	for range readers {
		switch line := p.line(); line {
		case fmt.Sprintf("VA %d", len(value)):
			values++
			body := make([]byte, len(value)+2)
			_, err := io.ReadFull(p.r, body)
			require.NoError(t, err)
			require.Equal(t, value, string(body[:len(value)]))
		case "WT e1":
			retries++
		default:
			require.Fail(t, "unexpected", "%q", line)
		}
	}
	require.NotZero(t, values)
	require.NotZero(t, retries)
	p.send("lg k s\n")
	p.expect(fmt.Sprintf("HD s%d", len(value)))
}

// If values may be large, one of them may wait behind a late reply.
func TestLargeValueMayWaitBehindARead(t *testing.T) {
	s := start(t, func(c *Config) { c.Memory, c.MaxItem = 512<<20, 20<<20 })
	holder, p := dial(t, s), dial(t, s)
	size := 20 << 20
	value := strings.Repeat("v", size)
	holder.send(fmt.Sprintf("set big 0 0 %d\n%s\n", size, value))
	holder.expect("STORED")
	token := holder.lease("k")
	p.send("lg k v w60000\nget big\n")
	require.Eventually(t, func() bool { _, held := s.held(); return held > size }, time.Minute, time.Millisecond)
	holder.send("ls k 1 L" + token + "\nx\n")
	holder.expect("HD")
	p.expect("VA 1", "x", fmt.Sprintf("VALUE big 0 %d", size))
	_, err := io.CopyN(io.Discard, p.r, int64(size+2))
	require.NoError(t, err)
	p.expect("END")
}

// An idle connection keeps no memory of its large requests.
func TestIdleConnectionKeepsNoLargeRequest(t *testing.T) {
	process.NeedsTime(t)
	s := start(t, nil)
	live := func() int64 {
		runtime.GC()
		runtime.GC()
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	list := "get" + strings.Repeat(" a", 400<<10) + "\n"
	value := strings.Repeat("v", 900<<10)
	store := fmt.Sprintf("set k 0 0 %d\n%s\n", len(value), value)
	const conns = 10
	before := live()
	for i := range conns {
		p := dial(t, s)
		p.r.Reset(p.nc)
		if i%2 == 0 {
			p.send(list)
			p.expect("END")
		} else {
			p.send(store)
			p.expect("STORED")
		}
	}
	// Each test client has a buffer of 1 MiB.
	require.Less(t, live()-before, int64(conns*(1<<20+256<<10)))
}

// With few shards, no partition of the store may stay without a shard.
func TestFewShardsUseAllMemory(t *testing.T) {
	s := start(t, func(c *Config) { c.Memory, c.MaxItem = 256<<20, 64<<10 }) // with 16 shards
	value := make([]byte, 32<<10)
	const items = 200 << 20 / (32 << 10)
	for i := range items {
		key := fmt.Append(nil, "k", i)
		_, err := (&owner.Caller{Owner: s.owner}).Put(s.clock.Now(), shard.Hash(key), key, lease.Set, lease.Item{Value: value})
		require.NoError(t, err)
	}
	require.Less(t, s.cache.Stats().Evictions, uint64(items/10))
}

// Unread replies count, even if each is for another key and another fill.
func TestUnreadFillsAreBounded(t *testing.T) {
	s := start(t, func(c *Config) { c.Memory, c.StallTimeout = 1<<30, 30*time.Second })
	holder, p := dial(t, s), dial(t, s)
	const keys = 30
	value := strings.Repeat("v", 1<<20)
	tokens := make([]string, keys)
	for i := range tokens {
		holder.send(fmt.Sprintf("lg k%d e60000\n", i))
		tokens[i] = tokenOf(t, holder.line())
		p.send(fmt.Sprintf("lg k%d v w60000\n", i))
	}
	require.Eventually(t, func() bool { return s.Snapshot().Leases.Parked == keys }, time.Minute, time.Millisecond)
	for i, token := range tokens {
		holder.send(fmt.Sprintf("ls k%d %d L%s\n%s\n", i, len(value), token, value))
		holder.expect("HD")
	}
	_, held := s.held()
	require.Less(t, held, 2*maxHeld)
	retries := 0
	for range keys {
		if line := p.line(); line == "WT e1" {
			retries++
			continue
		}
		p.expect(value)
	}
	require.NotZero(t, retries)
}
