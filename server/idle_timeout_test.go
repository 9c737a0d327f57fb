package server

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/process"
)

const idleTime = 1200 * time.Millisecond

func startIdle(t *testing.T) *Server {
	return start(t, func(c *Config) { c.IdleTimeout = idleTime })
}

// expectClose waits until the connection is closed, and returns how long that took.
func (p *testClient) expectClose() time.Duration {
	p.t.Helper()
	begun := time.Now()
	require.NoError(p.t, p.nc.SetReadDeadline(begun.Add(time.Minute)))
	rest, err := io.ReadAll(p.r)
	require.NoError(p.t, err)
	require.Empty(p.t, string(rest))
	return time.Since(begun)
}

func TestIdleConnectionsAreClosed(t *testing.T) {
	t.Parallel()
	s := startIdle(t)
	fresh, used := dial(t, s), dial(t, s)
	begun := time.Now()
	used.send("mn\n")
	used.expect("MN")
	took := used.expectClose()
	require.Greater(t, time.Since(begun), idleTime*9/10)
	process.CheckTime(t, took, 2*idleTime)
	fresh.expectClose()
	require.EqualValues(t, 2, s.Snapshot().Idle)
	require.Zero(t, s.Snapshot().Stalled)
	p := dial(t, s)
	p.send("stats\n")
	for line := ""; line != "STAT idle_kicks 2"; line = p.line() {
		require.NotEqual(t, "END", line)
	}
}

func TestBusyConnectionIsNotIdle(t *testing.T) {
	process.NeedsTime(t)
	t.Parallel()
	s := startIdle(t)
	p := dial(t, s)
	for range 16 {
		time.Sleep(idleTime / 8)
		p.send("mn\n")
		p.expect("MN")
	}
	p.send("set k 0 0 4\n")
	for _, piece := range []string{"a", "b", "c", "d"} { // within a request the stall timeout counts
		time.Sleep(idleTime * 3 / 4)
		p.send(piece)
	}
	time.Sleep(idleTime * 3 / 2)
	p.send("\n")
	p.expect("STORED")
	require.Zero(t, s.Snapshot().Idle)
}

// The idle time begins when the client gets its reply.
func TestWaitingConnectionIsNotIdle(t *testing.T) {
	process.NeedsTime(t)
	t.Parallel()
	s := startIdle(t)
	token := dial(t, s).lease("k")
	p := dial(t, s)
	p.send("lg k v w60000\n")
	time.Sleep(2 * idleTime)
	filled := time.Now()
	dial(t, s).send("ls k 1 L" + token + "\nx\n")
	p.expect("VA 1", "x")
	p.expectClose()
	require.Greater(t, time.Since(filled), idleTime*9/10)
}

func TestSlowReaderIsNotIdle(t *testing.T) {
	process.NeedsTime(t)
	t.Parallel()
	s := startIdle(t)
	p := dial(t, s)
	value := strings.Repeat("v", 1<<20)
	p.send(fmt.Sprintf("set big 0 0 %d\n%s\n", len(value), value))
	p.expect("STORED")
	const gets = 30
	p.send(strings.Repeat("get big\n", gets))
	time.Sleep(3 * idleTime)
	for range gets {
		p.expect(fmt.Sprintf("VALUE big 0 %d", len(value)))
		_, err := io.CopyN(io.Discard, p.r, int64(len(value)+2))
		require.NoError(t, err)
		p.expect("END")
	}
	p.send("mn\n")
	p.expect("MN")
	require.Zero(t, s.Snapshot().Idle)
}

func TestManyIdleConnectionsAreClosed(t *testing.T) {
	process.NeedsTime(t)
	t.Parallel()
	s := startIdle(t)
	for range 100 {
		dial(t, s)
	}
	require.Eventually(t, func() bool { return s.Snapshot().Idle == 100 && s.connections() == 0 }, time.Minute, 10*time.Millisecond)
}
