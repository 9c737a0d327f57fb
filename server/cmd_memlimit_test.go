package server

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/process"
	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/server/owner"
	"github.com/leasecache/leasecache/shard"
)

var body = strings.Repeat("x", 4000)

func TestMemLimit(t *testing.T) {
	process.NeedsTime(t)
	f := connect(t, start(t, nil))
	fill := func(name string, n int) {
		for i := range n {
			f.do(fmt.Appendf(nil, "set %s%d 0 0 %d noreply\r\n%s\r\n", name, i, len(body), body))
		}
	}
	hits := func(name string, n int) (found int) {
		for i := range n {
			if strings.HasPrefix(string(f.do(fmt.Appendf(nil, "get %s%d\r\n", name, i))), "VALUE") {
				found++
			}
		}
		return found
	}
	fill("a", 20_000)
	full := statsOf(t, f, "")
	require.Positive(t, number(t, full, "evictions"))
	require.EqualValues(t, 64<<20, number(t, full, "limit_maxbytes"))

	require.Equal(t, "OK\r\n", string(f.do([]byte("cache_memlimit 256\r\n"))))
	fill("b", 40_000)
	grown := statsOf(t, f, "")
	require.Equal(t, full["evictions"], grown["evictions"])
	require.EqualValues(t, 256<<20, number(t, grown, "limit_maxbytes"))
	require.Greater(t, number(t, grown, "bytes"), uint64(150<<20))
	require.Equal(t, 40_000, hits("b", 40_000))

	require.Equal(t, "OK\r\n", string(f.do([]byte("cache_memlimit 48\r\n"))))
	shrunk := statsOf(t, f, "")
	require.EqualValues(t, 48<<20, number(t, shrunk, "limit_maxbytes"))
	other := nonValueMemory(f.srv.cfg.Memory)
	require.LessOrEqual(t, number(t, shrunk, "memory_used"), uint64(48<<20-other), "values may not use the memory for leases and connections")
	require.Greater(t, number(t, shrunk, "bytes"), uint64(22<<20))
	require.Equal(t, "48", fmt.Sprint(number(t, statsOf(t, f, "settings"), "maxbytes")>>20))

	// A rejected limit changes nothing, and the reply has the lowest possible limit.
	reply := string(f.do([]byte("cache_memlimit 8\r\n")))
	var least int
	_, err := fmt.Sscanf(reply, "SERVER_ERROR cannot set maxbytes to less than %dm\r\n", &least)
	require.NoError(t, err, "%q", reply)
	require.Equal(t, shrunk["bytes"], statsOf(t, f, "")["bytes"])
	require.Contains(t, string(f.do(fmt.Appendf(nil, "cache_memlimit %d\r\n", least-1))), "SERVER_ERROR")
	require.Equal(t, "OK\r\n", string(f.do(fmt.Appendf(nil, "cache_memlimit %d\r\n", least))))
	require.Equal(t, "MEMLIMIT_ADJUST_FAILED out of bounds or unable to adjust\r\n", string(f.do([]byte("cache_memlimit 100000\r\n"))))
}

// Other clients wait only for a moment, even if much is evicted.
func TestMemLimitDoesNotStopReaders(t *testing.T) {
	s := start(t, nil)
	p := dial(t, s)
	p.send("cache_memlimit 220\n")
	p.expect("OK")
	for i := range 40_000 {
		key := fmt.Append(nil, "k", i)
		_, err := (&owner.Caller{Owner: s.owner}).Put(s.clock.Now(), shard.Hash(key), key, lease.Set, lease.Item{Value: []byte(body)})
		require.NoError(t, err)
	}

	// One goroutine sends the command and the reads, so that a read follows the command however few processors there are.
	reader := dial(t, s)
	longest, reads := time.Duration(0), 0
	began := time.Now()
	p.send("cache_memlimit 40\n")
	for shrunk := false; !shrunk; reads++ {
		require.Less(t, time.Since(began), time.Minute, "the limit has not changed")
		asked := time.Now()
		reader.send(fmt.Sprintf("mg k%d\n", reads*7919%40_000))
		require.Contains(t, []string{"HD", "EN"}, reader.line())
		longest = max(longest, time.Since(asked))
		shrunk = s.memory.Load() == 40<<20
	}
	p.expect("OK")
	t.Logf("180 MiB returned in %v; %d reads during that, the longest %v", time.Since(began), reads, longest)
	process.CheckTime(t, longest, 5*time.Second) // package memory tests how much is evicted under one lock
}

func TestMemLimitOfAStoppedServer(t *testing.T) {
	f := connect(t, start(t, nil))
	require.NoError(t, f.srv.owner.Stop(t.Context()))
	require.Contains(t, string(f.do([]byte("cache_memlimit 70\r\n"))), "SERVER_ERROR unavailable")
	for _, arg := range []string{"items", "sizes", "cachedump 1 0"} {
		require.Contains(t, string(f.do([]byte("stats "+arg+"\r\n"))), "SERVER_ERROR unavailable", arg)
	}
	require.Contains(t, string(f.do([]byte("stats\r\n"))), "STAT pid ")
}
