package server

import (
	"bufio"
	"fmt"
	"io"
	"log/slog"
	"net"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/process"
)

// watching opens a connection that watches.
func watching(t testing.TB, s *Server, kinds string) *testClient {
	t.Helper()
	w := dial(t, s)
	w.send(strings.TrimSpace("watch "+kinds) + "\n")
	w.expect("OK")
	return w
}

var watchHead = regexp.MustCompile(`^ts=\d+\.\d+ gid=\d+ type=`)

// event reads one line without times and numbers.
func (p *testClient) event() string {
	p.t.Helper()
	line := strings.TrimSuffix(p.line(), "\n")
	require.Regexp(p.t, watchHead, line)
	line = watchHead.ReplaceAllString(line, "")
	return regexp.MustCompile(` (cfd|rport)=\d+`).ReplaceAllString(line, "")
}

func (p *testClient) events(want ...string) {
	p.t.Helper()
	for _, want := range want {
		require.Equal(p.t, want, p.event())
	}
}

func TestWatchArguments(t *testing.T) {
	s := start(t, nil)
	p := dial(t, s)
	for _, args := range []string{"foo", "fetchers foo", "fetcherss", "fetchers noreply", "FETCHERS"} {
		p.send("watch " + args + "\nmn\n")
		p.expect("ERROR", "MN")
	}
	for _, before := range []string{"mg k q\n", "set k 0 0 1 noreply\nx\n", "foo noreply\n"} {
		p.send(before + "watch\nmn\n")
		p.expect("ERROR cannot pipeline other commands before watch", "MN")
	}
	for _, args := range []string{"f", "rawcmds sysevents proxyreqs proxyevents proxyuser", "m evict", "fetchers fetchers"} {
		watching(t, s, args)
	}
}

// As in memcached, the input of a watcher is ignored, also what it sent together with the
// watch.
func TestWatcherInputIsIgnored(t *testing.T) {
	t.Parallel()
	s := start(t, nil)
	p, w := dial(t, s), dial(t, s)
	token := p.lease("k")
	w.send("watch mutations\nwatch fetchers\nset k 0 0 1\nx\n")
	w.expect("OK")
	w.send("quit\nGET / HTTP/1.1\n" + strings.Repeat("x", 100_000) + "\n")
	w.expectNothing(50 * time.Millisecond)
	p.send("get k\nls k 1 L" + token + "\nx\n")
	p.expect("END", "HD")
	w.events("item_store key=k status=stored cmd=ls ttl=0 clsid=1 size=1")
	require.Equal(t, 2, s.connections())
	require.NoError(t, w.nc.(*net.TCPConn).CloseWrite())
	_, err := w.r.ReadByte()
	require.ErrorIs(t, err, io.EOF)
	require.Eventually(t, func() bool { return s.connections() == 1 }, time.Second, time.Millisecond)
}

func TestWatcherReleasesNoLease(t *testing.T) {
	s := start(t, nil)
	p, w := dial(t, s), dial(t, s)
	token := p.lease("k")
	w.send("watch\nls k 3 L" + token + "\na")
	w.expect("OK")
	require.NoError(t, w.nc.Close())
	require.Eventually(t, func() bool { return s.connections() == 1 }, time.Second, time.Millisecond)
	p.send("ls k 1 L" + token + "\nx\n")
	p.expect("HD")
}

func TestTooManyWatchers(t *testing.T) {
	const maxWatchers, watcherCost = 20, 512 << 10
	s := start(t, func(c *Config) { c.connMemory = 32 << 20 })
	var all []*testClient
	for range maxWatchers {
		all = append(all, watching(t, s, "fetchers"))
	}
	p := dial(t, s)
	p.send("watch\n")
	p.expect("WATCHER_TOO_MANY log watcher limit reached")
	require.EqualValues(t, maxWatchers*watcherCost, s.budget.Used())
	require.NoError(t, all[3].nc.Close())
	require.Eventually(t, func() bool { return s.watchers.Count() == maxWatchers-1 }, time.Second, time.Millisecond)
	s.budget.Add(32 << 20)
	p.send("watch\n")
	p.expect("WATCHER_FAILED failed to add log watcher")
	s.budget.Add(-32 << 20)
	p.send("watch\n")
	p.expect("OK")
	for _, w := range all {
		_ = w.nc.Close() // one is closed already
	}
	require.NoError(t, p.nc.Close())
	require.Eventually(t, func() bool { return s.connections() == 0 }, time.Second, time.Millisecond)
	require.Zero(t, s.budget.Used())
	require.Zero(t, s.watchers.Wanted())
}

// A slow watcher misses lines, learns how many, and does not delay others.
func TestSlowWatcherMissesLines(t *testing.T) {
	process.NeedsTime(t)
	s := start(t, func(c *Config) { c.StallTimeout = 100 * time.Millisecond })
	slow, fast := watching(t, s, "fetchers"), watching(t, s, "fetchers")
	p := dial(t, s)
	for _, peer := range []*testClient{slow, fast, p} { // this takes long on a busy machine
		require.NoError(t, peer.nc.SetDeadline(time.Now().Add(2*time.Minute)))
	}
	seen := make(chan int, 1)
	const gets = 60_000
	require.NoError(t, fast.nc.SetReadDeadline(time.Time{}))
	go func() {
		n := 0
		for r := bufio.NewReader(fast.nc); n < gets; {
			line, err := r.ReadString('\n')
			if err != nil {
				break
			}
			if skipped, ok := strings.CutPrefix(line, "skipped="); ok {
				k, _ := strconv.Atoi(strings.TrimSpace(skipped))
				n += k
			} else {
				n++
			}
		}
		seen <- n
	}()
	key := strings.Repeat("#", 240) // encoded in 720 bytes
	begun := time.Now()
	for i := range gets / 100 {
		p.send(strings.Repeat(fmt.Sprintf("get %s%d\n", key, i), 100))
		for range 100 {
			p.expect("END")
		}
	}
	require.Less(t, time.Since(begun), time.Minute)
	require.Equal(t, gets, <-seen)
	time.Sleep(200 * time.Millisecond) // longer than a client may stall
	require.NotZero(t, s.watchers.Skipped.Load())

	lines, skipped, reports := 0, 0, 0
	for lines+skipped < gets {
		line := slow.line()
		if n, ok := strings.CutPrefix(line, "skipped="); ok {
			k, err := strconv.Atoi(strings.TrimSpace(n))
			require.NoError(t, err)
			skipped += k
			reports++
		} else {
			require.Contains(t, line, " type=item_get key=%23%23")
			lines++
		}
	}
	require.Equal(t, gets, lines+skipped)
	require.NotZero(t, reports)
	p.send("get again\n")
	p.expect("END")
	slow.events("item_get key=again status=not_found clsid=0 size=0")
}

func TestWatchIsInOrder(t *testing.T) {
	s := start(t, nil)
	w := watching(t, s, "fetchers mutations")
	const conns, each = 4, 200
	for range conns {
		p := dial(t, s)
		go func() {
			p.send(strings.Repeat("set k 0 0 1 noreply\nx\n", each))
		}()
	}
	last := 0
	for range conns * each * 2 {
		var gid int
		var at string
		line := w.line()
		_, err := fmt.Sscanf(line, "ts=%s gid=%d", &at, &gid)
		require.NoError(t, err)
		require.Equal(t, last+1, gid)
		last = gid
	}
}

// Watchers see the other connections end, and end last. A slow one does not delay the stop.
func TestWatchersEndWithTheServer(t *testing.T) {
	var log strings.Builder
	s, stop := startStoppable(t, func(c *Config) {
		c.StallTimeout, c.Logger = 3*time.Minute, slog.New(slog.NewTextHandler(&log, nil))
	})
	slow, w, p := watching(t, s, "fetchers"), watching(t, s, "connevents"), dial(t, s)
	for range 30_000 / 100 {
		p.send(strings.Repeat("get "+strings.Repeat("#", 240)+"\n", 100))
		for range 100 {
			p.expect("END")
		}
	}
	require.NotZero(t, s.watchers.Skipped.Load(), "the slow one missed lines")
	require.Less(t, stop(2*time.Minute), time.Minute)
	w.events("conn_new rip=127.0.0.1 transport=tcp", "conn_close rip=127.0.0.1 transport=tcp reason=shutdown")
	_, err := w.r.ReadByte()
	require.ErrorIs(t, err, io.EOF)
	require.Equal(t, 2, strings.Count(log.String(), "connection is a watcher now"))
	require.Contains(t, log.String(), "kinds=connevents")
	_ = slow.nc.Close()
}

func TestWatchDuringStop(t *testing.T) {
	for range 20 {
		s, stop := startStoppable(t, nil)
		var peers []*testClient
		for range 3 {
			p := dial(t, s)
			p.send("mn\n")
			p.expect("MN")
			peers = append(peers, p)
		}
		go func() {
			for _, p := range peers {
				_, _ = io.WriteString(p.nc, "watch\r\n") // the connection may be closed
			}
		}()
		require.Less(t, stop(10*time.Second), 10*time.Second, "Stop ended before its timeout")
	}
}
