package server

import (
	"bufio"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/process"
	"github.com/leasecache/leasecache/server/reply"
)

// readDump reads a dump after its OK, and counts the keys.
func (p *testClient) readDump(end string) map[string]int {
	p.t.Helper()
	seen := map[string]int{}
	for {
		line := p.line()
		if line == end {
			return seen
		}
		key, _, ok := strings.Cut(strings.TrimPrefix(strings.TrimPrefix(line, "key="), "mg "), " ")
		require.True(p.t, ok || end == "EN", "%q", line)
		seen[key]++
	}
}

// manyItems of storeMany are 11 MB of lines, more than the sockets hold after shrinkSocket.
const manyItems = 40_000

func (p *testClient) shrinkSocket() {
	require.NoError(p.t, p.nc.(*net.TCPConn).SetReadBuffer(64<<10))
}

// storeMany stores n values with long keys, and returns the keys.
func storeMany(p *testClient, n int) []string {
	keys := make([]string, n)
	var b strings.Builder
	for i := range keys {
		keys[i] = fmt.Sprintf("%0200d", i)
		fmt.Fprintf(&b, "set %s 0 0 1 noreply\nx\n", keys[i])
		if b.Len() > 1<<20 || i == n-1 {
			p.send(b.String())
			b.Reset()
		}
	}
	p.send("mn\n")
	p.expect("MN")
	return keys
}

func TestMetadumpLines(t *testing.T) {
	s := start(t, nil)
	p := dial(t, s)
	before := time.Now().Unix()
	at := before + 1000
	p.send(fmt.Sprintf("set plain 7 0 5\nvalue\nset dated 0 %d 1\nx\nset a%%/\xc3\xa9 0 100 1\nx\nms AAEC 2 b E99\nxy\nget plain\n", at))
	p.expect("STORED", "STORED", "STORED", "HD", "VALUE plain 7 5", "value", "END")
	p.send("lru_crawler metadump all\n")
	p.expect("OK")
	lines := map[string]string{}
	for line := p.line(); line != "END"; line = p.line() {
		key, rest, _ := strings.Cut(line, " ")
		lines[key] = rest
	}
	require.Equal(t, []string{"key=%00%01%02", "key=a%25%2F%C3%A9", "key=dated", "key=plain"}, slices.Sorted(maps.Keys(lines)))
	require.Regexp(t, `^exp=-1 la=\d+ cas=\d+ fetch=yes cls=1 size=10 flags=7 \n$`, lines["key=plain"])
	require.Regexp(t, fmt.Sprintf(`^exp=%d la=\d+ cas=\d+ fetch=no cls=1 size=6 flags=0 \n$`, at), lines["key=dated"])
	require.Regexp(t, `^exp=-1 la=\d+ cas=99 fetch=no `, lines["key=%00%01%02"])
	var expires, read int64
	_, err := fmt.Sscanf(lines["key=a%25%2F%C3%A9"], "exp=%d la=%d", &expires, &read)
	require.NoError(t, err)
	require.InDelta(t, before+100, expires, 1)
	require.InDelta(t, before, read, 1)

	p.send("lru_crawler mgdump hash\n")
	p.expect("OK")
	require.Equal(t, map[string]int{"plain": 1, "dated": 1, "a%/\xc3\xa9": 1, "AAEC": 1}, p.readDump("EN"))
}

// A dump has the keys that a get would find: no stubs, no stale copies, no quarantined or void
// values.
func TestDumpHidesWhatReadersMiss(t *testing.T) {
	s := start(t, nil)
	p := dial(t, s)
	store := func(key string) { p.send("set " + key + " 0 0 1\nx\n"); p.expect("STORED") }
	fill := func(key, flags string) {
		p.send("ls " + key + " 1 L" + p.lease(key) + flags + "\nx\n")
		p.expect("HD")
	}
	for _, key := range []string{"stale", "deleted", "short", "written", "flushed"} {
		store(key)
	}
	fill("tagged", " Gred")
	fill("kept", " Ggreen")
	p.send("flush_all\n")
	p.expect("OK")
	for _, key := range []string{"stale", "deleted", "written", "seen", "marked"} {
		store(key)
	}
	fill("tagged", " Gred")
	fill("kept", " Ggreen")
	p.send("mg stub N30\nld stale S30\ndelete deleted\nset short 0 -1 1\nx\nlt red\nmd marked I\nlg waits\nlw written F\n")
	p.expect("HD W")
	require.Contains(t, p.line(), "HD L")
	p.expect("DELETED", "STORED")
	require.Contains(t, p.line(), "HD L")
	p.expect("HD")
	require.Contains(t, p.line(), "LE L")
	require.Contains(t, p.line(), "HD L") // lw replies late, so nothing is pipelined behind it
	p.send("lru_crawler mgdump all\n")
	p.expect("OK")
	require.Equal(t, map[string]int{"seen": 1, "marked": 1, "kept": 1}, p.readDump("EN"))
}

func TestRequestsAfterADumpWaitForIt(t *testing.T) {
	s := start(t, nil)
	p := dial(t, s)
	keys := storeMany(p, 5000) // many batches
	p.send("lru_crawler metadump all\nget " + keys[7] + "\nlru_crawler metadump all\nmn\n")
	p.expect("OK")
	require.Len(t, p.readDump("END"), len(keys))
	p.expect("VALUE "+keys[7]+" 0 1", "x", "END", "ERROR cannot pipeline other commands before metadump", "MN")
}

// As in memcached, a dump is rejected behind requests with unwritten replies.
func TestDumpInAPipelineIsRejected(t *testing.T) {
	t.Parallel()
	s := start(t, nil)
	holder, p := dial(t, s), dial(t, s)
	for _, before := range []string{"mg k q\n", "set k 0 0 1 noreply\nx\n"} {
		p.send(before + "lru_crawler mgdump all\nmn\n")
		p.expect("ERROR cannot pipeline other commands before mgdump", "MN")
	}
	// A late reply counts, too.
	token := holder.lease("waited")
	p.send("lg waited w60000\n")
	require.Eventually(t, func() bool { return s.Snapshot().Leases.Parked == 1 }, time.Second, time.Millisecond)
	p.send("lru_crawler metadump all\n")
	p.expectNothing(20 * time.Millisecond)
	holder.send("la waited L" + token + "\n")
	holder.expect("HD")
	require.Contains(t, p.line(), "LE L")
	p.expect("ERROR cannot pipeline other commands before metadump")
}

// A dump for a slow client keeps one batch in memory and does not delay others. It continues
// where it was, and a second dump is rejected.
func TestDumpWaitsForASlowClient(t *testing.T) {
	s := start(t, nil)
	slow, other := dial(t, s), dial(t, s)
	slow.shrinkSocket()
	keys := storeMany(other, manyItems)
	slow.send("lru_crawler metadump all\n")
	slow.expect("OK")
	require.Eventually(t, func() bool {
		sent := s.Snapshot().BytesSent
		time.Sleep(50 * time.Millisecond)
		return s.Snapshot().BytesSent == sent // the socket is full
	}, time.Minute, time.Millisecond)
	require.Less(t, s.Snapshot().BytesSent, uint64(9<<20))
	_, held := s.held()
	require.Less(t, held, 2*reply.FullBatch, "one batch")
	delayed := 0
	for range 200 {
		begun := time.Now()
		other.send("set new 0 0 1\nx\ndelete " + keys[5] + "\nset " + keys[5] + " 0 0 1\nx\n")
		other.expect("STORED", "DELETED", "STORED")
		if time.Since(begun) > 500*time.Millisecond {
			delayed++
		}
	}
	require.LessOrEqual(t, delayed, 2, "a busy machine delays one or two; the dump, which waits all the time, would delay all")
	other.send("lru_crawler metadump all\n")
	other.expect("BUSY currently processing crawler request")

	seen := slow.readDump("END")
	delete(seen, "new")
	delete(seen, keys[5])
	require.Len(t, seen, len(keys)-1)
	for key, n := range seen {
		require.Equal(t, 1, n, key)
	}
	other.send("lru_crawler mgdump 2\n")
	other.expect("OK", "EN")
}

func TestDumpEndsWithItsConnection(t *testing.T) {
	s := start(t, nil)
	gone, next := dial(t, s), dial(t, s)
	gone.shrinkSocket()
	storeMany(next, manyItems)
	gone.send("lru_crawler metadump all\n")
	gone.expect("OK")
	require.NoError(t, gone.nc.Close())
	require.Eventually(t, func() bool { return s.connections() == 1 }, time.Minute, time.Millisecond)
	next.send("lru_crawler metadump 7\n")
	next.expect("OK", "END")
}

// A dump that is cut off by a stop does not look complete.
func TestStopEndsADump(t *testing.T) {
	s, stop := startStoppable(t, func(c *Config) { c.Memory, c.StallTimeout = 128<<20, 30*time.Second })
	p := dial(t, s)
	p.shrinkSocket()
	storeMany(p, manyItems)
	p.send("lru_crawler metadump all\n")
	p.expect("OK")
	stopped := make(chan struct{})
	go func() { defer close(stopped); stop(10 * time.Second) }()
	require.Eventually(t, func() bool { return s.ctx.Err() != nil }, time.Minute, time.Millisecond)
	require.NoError(t, p.nc.SetReadDeadline(time.Now().Add(time.Minute)))
	text, err := io.ReadAll(p.r)
	require.NoError(t, err)
	<-stopped
	require.NotContains(t, string(text), "END\r\n")
	require.True(t, strings.HasSuffix(string(text), "SERVER_ERROR unavailable: the node is stopping; the dump is not whole\r\n"), "%q", text[max(0, len(text)-200):])
}

// While other clients store and delete, and the index grows, each permanent key is listed
// exactly once, and no key twice.
func TestDumpDuringWrites(t *testing.T) {
	process.NeedsTime(t)
	s := start(t, func(c *Config) { c.Memory = 128 << 20 })
	p := dial(t, s)
	stays := storeMany(p, 5000)
	var ended atomic.Bool
	var writers sync.WaitGroup
	for g := range 3 {
		w := dial(t, s)
		writers.Go(func() {
			r := rand.New(rand.NewPCG(uint64(g), 5))
			for !ended.Load() {
				var b strings.Builder
				for range 50 {
					fmt.Fprintf(&b, "set other%d 0 0 10 noreply\n0123456789\n", r.IntN(50_000))
					fmt.Fprintf(&b, "delete other%d noreply\nset %s 0 0 %d noreply\n%s\n", r.IntN(50_000), stays[r.IntN(len(stays))], 60, strings.Repeat("y", 60))
				}
				w.send(b.String() + "mn\n")
				w.expect("MN")
			}
		})
	}
	for range 10 {
		p.send("lru_crawler mgdump hash\n")
		p.expect("OK")
		seen := p.readDump("EN")
		for _, key := range stays {
			require.Equal(t, 1, seen[key], key)
		}
		for key, n := range seen {
			require.Equal(t, 1, n, key)
		}
	}
	ended.Store(true)
	writers.Wait()
	require.Zero(t, s.cache.Stats().Evictions)
}

func BenchmarkMetadump(b *testing.B) {
	s := start(b, nil)
	p := dial(b, s)
	keys := storeMany(p, 100_000)
	r := bufio.NewReaderSize(p.nc, 256<<10)
	b.ResetTimer()
	for b.Loop() {
		p.send("lru_crawler metadump all\n")
		for {
			line, err := r.ReadSlice('\n')
			require.NoError(b, err)
			if string(line) == "END\r\n" {
				break
			}
		}
	}
	b.ReportMetric(float64(b.N*len(keys))/b.Elapsed().Seconds(), "items/s")
}
