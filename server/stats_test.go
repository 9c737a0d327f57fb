package server

import (
	"bytes"
	"fmt"
	"net"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/process"
	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/server/internal/stats"
	"github.com/leasecache/leasecache/server/reply"
	"github.com/leasecache/leasecache/server/transport"
)

// statsOf returns the lines of stats with an argument, by name.
func statsOf(t testing.TB, f directConn, arg string) map[string]string {
	t.Helper()
	reply := string(f.do([]byte("stats " + arg + "\r\n")))
	require.True(t, strings.HasSuffix(reply, "END\r\n"), "%q", reply)
	lines := map[string]string{}
	for line := range strings.Lines(strings.TrimSuffix(reply, "END\r\n")) {
		word, rest, _ := strings.Cut(strings.TrimSuffix(line, "\r\n"), " ")
		require.Equal(t, "STAT", word, "%q", line)
		name, value, ok := strings.Cut(rest, " ")
		require.True(t, ok && value != "", "%q has no value", line)
		require.NotContains(t, lines, name, "twice")
		lines[name] = value
	}
	return lines
}

func number(t testing.TB, lines map[string]string, name string) uint64 {
	t.Helper()
	n, err := strconv.ParseUint(lines[name], 10, 64)
	require.NoError(t, err, "%s is %q", name, lines[name])
	return n
}

// The names that exporters use.
var graphed = strings.Fields(`curr_items total_items bytes limit_maxbytes curr_connections total_connections
	rejected_connections max_connections connection_structures accepting_conns listen_disabled_num
	cmd_get cmd_set cmd_touch cmd_flush cmd_meta get_hits get_misses get_expired get_flushed
	delete_hits delete_misses incr_hits incr_misses decr_hits decr_misses cas_hits cas_misses cas_badval
	touch_hits touch_misses store_too_large store_no_memory auth_cmds auth_errors evictions reclaimed
	expired_unfetched evicted_unfetched evicted_active bytes_read bytes_written threads conn_yields
	hash_bytes malloc_fails uptime time pid pointer_size`)

func TestStatsHasWhatExportersGraph(t *testing.T) {
	f := connect(t, start(t, nil))
	lines := statsOf(t, f, "")
	for _, name := range graphed {
		number(t, lines, name)
	}
	for _, name := range []string{"rusage_user", "rusage_system"} {
		require.Regexp(t, `^[0-9]+\.[0-9]{6}$`, lines[name])
	}
	for name, value := range lines {
		require.NotContains(t, value, " ", name)
	}
	require.Equal(t, "1.6.47", lines["version"])
	for c := range statCounterEnd {
		require.NotEmpty(t, c.String(), "%d", int(c))
	}
}

// Some exporters reject a whole list if one value has a blank.
func TestSettingsAreSingleWords(t *testing.T) {
	s := start(t, func(c *Config) { c.LeaseOnly = []string{"user:", "cart:"} })
	lines := statsOf(t, connect(t, s), "settings")
	require.Equal(t, "user:,cart:", lines["lease_only"])
	for name, value := range lines {
		require.NotContains(t, value, " ", name)
	}
}

func TestSeconds(t *testing.T) {
	require.Equal(t, "0.000001", seconds(1999*time.Nanosecond))
	require.Equal(t, "61.250000", seconds(61250*time.Millisecond))
}

// A reset sets the counters of stats to zero, but not those of /metrics.
func TestStatsReset(t *testing.T) {
	f := connect(t, start(t, nil))
	f.do([]byte("set k 0 0 1\r\nx\r\n"))
	f.do([]byte("get k\r\n"))
	before := f.srv.Snapshot()
	require.Equal(t, "RESET\r\n", string(f.do([]byte("stats reset\r\n"))))
	after := statsOf(t, f, "")
	for c := range statCounterEnd {
		if c != evictedExpiring { // only in stats items
			require.Zero(t, number(t, after, c.String()), "%v", c)
		}
	}
	require.EqualValues(t, 1, number(t, after, "curr_items"))
	require.EqualValues(t, 1, number(t, statsOf(t, f, "items"), "items:1:number"))
	require.Zero(t, number(t, statsOf(t, f, "slabs"), "1:get_hits"))

	f.do([]byte("get k\r\n"))
	require.EqualValues(t, 1, number(t, statsOf(t, f, ""), "get_hits"))
	counts := func(s Snapshot) map[string]uint64 {
		m := map[string]uint64{"bytes": s.BytesRead, "stored": s.Memory.Stored}
		for _, c := range s.Commands {
			m[c.Verb+" "+c.Outcome] = c.N
		}
		return m
	}
	now := counts(f.srv.Snapshot())
	for name, n := range counts(before) {
		require.GreaterOrEqual(t, now[name], n, name)
	}
	require.EqualValues(t, 2, now["get hit"])
}

// Resets during requests never make a counter negative.
func TestStatsResetDuringRequests(t *testing.T) {
	s := start(t, nil)
	const each = 3000
	var working sync.WaitGroup
	for n := range 2 {
		working.Go(func() {
			p := dial(t, s)
			p.send(fmt.Sprintf("set n%d 0 0 1\n5\n", n))
			p.expect("STORED")
			for range each / 100 {
				p.send(strings.Repeat(fmt.Sprintf("incr n%d 0\nget n%d\n", n, n), 100))
				for range 100 {
					p.expect("5", fmt.Sprintf("VALUE n%d 0 1", n), "5", "END")
				}
			}
		})
	}
	done := make(chan struct{})
	go func() { working.Wait(); close(done) }()
	seen := uint64(0)
	for running := true; running; {
		select {
		case <-done:
			running = false
		default:
		}
		g := s.readStats()
		for c := range statCounterEnd {
			require.Less(t, g.counts[c], uint64(1<<40), "%v", c)
		}
		// What is counted between these two calls is missing in the sum.
		seen += g.counts[getHits]
		s.resetStats()
	}
	require.LessOrEqual(t, seen, uint64(2*each))
	require.EqualValues(t, 2*each, s.stats.Of(protocol.VerbGet, stats.Hit))
}

func TestStatsItemsAndSlabsAddUp(t *testing.T) {
	f := connect(t, start(t, nil))
	require.Empty(t, statsOf(t, f, "items"))
	for i := range 2000 {
		f.do(fmt.Appendf(nil, "set k%d 0 0 1000\r\n%01000d\r\n", i, i))
	}
	items, slabs, all := statsOf(t, f, "items"), statsOf(t, f, "slabs"), statsOf(t, f, "")
	require.EqualValues(t, 2000, number(t, items, "items:1:number"))
	require.EqualValues(t, 2000, number(t, slabs, "1:used_chunks"))
	require.Equal(t, number(t, slabs, "1:total_chunks"), number(t, slabs, "1:used_chunks")+number(t, slabs, "1:free_chunks"))
	require.InDelta(t, 1030, number(t, slabs, "1:chunk_size"), 15)
	require.LessOrEqual(t, number(t, slabs, "1:chunk_size")*number(t, slabs, "1:total_chunks"), number(t, slabs, "total_malloced"))
	require.NotContains(t, slabs, "1:mem_requested")
	require.Equal(t, all["bytes"], items["items:1:mem_requested"])
	require.EqualValues(t, 2000, number(t, slabs, "1:cmd_set"))

	// Fill the memory, so that items are evicted.
	for i := range 18_000 {
		f.do(fmt.Appendf(nil, "set m%d 0 100 4000\r\n%04000d\r\n", i, i))
	}
	items, all = statsOf(t, f, "items"), statsOf(t, f, "")
	evicted := number(t, items, "items:1:evicted")
	require.Greater(t, evicted, uint64(1000))
	require.Equal(t, evicted, number(t, all, "evictions"))
	require.Equal(t, evicted, number(t, items, "items:1:evicted_unfetched"))
	require.Equal(t, evicted-2000, number(t, items, "items:1:evicted_nonzero"))
}

func TestStatsConnsListsEveryListener(t *testing.T) {
	path := process.SocketPath(t)
	s := start(t, func(c *Config) { c.MoreListen, c.UnixSocket = []string{"127.0.0.1:0"}, path })
	p := dial(t, s)
	p.send("stats conns\n")
	lines := map[string]string{}
	for line := p.line(); line != "END"; line = p.line() {
		_, rest, _ := strings.Cut(line, " ")
		name, value, _ := strings.Cut(rest, " ")
		lines[name] = value
	}
	for id, addr := range []string{"tcp:" + s.Addrs()[0].String(), "tcp:" + s.Addrs()[1].String(), "unix:" + path} {
		require.Equal(t, addr, lines[fmt.Sprintf("%d:addr", id)])
		require.Equal(t, "conn_listening", lines[fmt.Sprintf("%d:state", id)])
	}
	require.Equal(t, "tcp:"+p.nc.LocalAddr().String(), lines["3:addr"])
}

func TestStatsConns(t *testing.T) {
	s := start(t, nil)
	a, b, w := dial(t, s), dial(t, s), dial(t, s)
	b.send("mn\n")
	b.expect("MN")
	w.send("watch evictions\n")
	w.expect("OK")
	lines := map[string]string{}
	require.Eventually(t, func() bool { // the connection becomes a stream after the OK
		a.send("stats conns\n")
		for line := a.line(); line != "END"; line = a.line() {
			_, rest, _ := strings.Cut(line, " ")
			name, value, _ := strings.Cut(rest, " ")
			lines[name] = value
		}
		return lines["3:state"] == "conn_watch"
	}, time.Minute, time.Millisecond)
	require.Equal(t, "tcp:"+s.Addr().String(), lines["0:addr"])
	require.Equal(t, "conn_listening", lines["0:state"])
	for id, p := range map[string]*testClient{"1": a, "2": b} {
		require.Equal(t, "tcp:"+p.nc.LocalAddr().String(), lines[id+":addr"])
		require.Equal(t, "tcp:"+s.Addr().String(), lines[id+":listen_addr"])
		require.Equal(t, "0", lines[id+":secs_since_last_cmd"])
	}
	require.Equal(t, "conn_parse_cmd", lines["1:state"])
	require.Equal(t, "conn_read", lines["2:state"])
}

func TestStatsConnsIsBounded(t *testing.T) {
	f := connect(t, start(t, nil))
	addr, w := &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 65535}, transportHost{f.srv}.NewWorker(0)
	conns := make([]transport.Info, 12_000)
	for i := range conns {
		conns[i].Handler = w.NewHandler(addr, addr, new(reply.Queue))
	}
	r := report{srv: f.srv}
	r.listConns(0, conns)
	require.Less(t, len(r.out), maxConnsReply+1000)
	require.True(t, bytes.Contains(r.out, []byte("STAT conns_not_shown ")))
}
