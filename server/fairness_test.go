package server

import (
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/process"
)

func TestPipelineOverManyTurns(t *testing.T) {
	s := start(t, func(c *Config) { c.Turn = 3 })
	p := dial(t, s)
	var request strings.Builder
	const n = 5000
	for i := range n {
		fmt.Fprintf(&request, "set k%d 0 0 4\n%04d\nget k%d\n", i, i, i)
	}
	go func() { _, _ = io.WriteString(p.nc, strings.ReplaceAll(request.String(), "\n", "\r\n")) }()
	for i := range n {
		p.expect("STORED", fmt.Sprintf("VALUE k%d 0 4", i), fmt.Sprintf("%04d", i), "END")
	}
	require.Greater(t, s.transport.Counters.Yields.Load(), uint64(n/3))
}

// More clients than loops send requests all the time.
func TestFloodDoesNotStarveOthers(t *testing.T) {
	process.NeedsTime(t)
	s := start(t, nil)
	pipeline := strings.Repeat("get k\r\n", 50_000)
	for range 4 {
		flooder := dial(t, s)
		go func() {
			for {
				if _, err := io.WriteString(flooder.nc, pipeline); err != nil {
					return
				}
			}
		}()
		go func() { _, _ = io.Copy(io.Discard, flooder.nc) }()
	}
	require.Eventually(t, func() bool { return s.Snapshot().BytesRead > 1<<20 }, time.Minute, time.Millisecond)
	before := s.Snapshot().BytesRead
	var longest time.Duration
	for range 5 {
		p := dial(t, s)
		for range 20 {
			begun := time.Now()
			p.send("mn\n")
			p.expect("MN")
			longest = max(longest, time.Since(begun))
		}
	}
	t.Logf("longest wait %v", longest)
	process.CheckTime(t, longest, 2*time.Second)
	require.Greater(t, s.Snapshot().BytesRead, before, "the flood continued")
}

// Connections above the limit get memcached's error, and do not affect the others.
func TestFloodOfTooManyConnections(t *testing.T) {
	s := start(t, func(c *Config) { c.MaxConns = 3 })
	in := make([]*testClient, 3)
	for i := range in {
		in[i] = dial(t, s)
		in[i].send("mn\n")
		in[i].expect("MN")
	}
	const flood = 300
	for range flood {
		nc, err := net.Dial("tcp", s.Addr().String())
		require.NoError(t, err)
		require.NoError(t, nc.SetReadDeadline(time.Now().Add(time.Minute)))
		reply, err := io.ReadAll(nc)
		require.NoError(t, err)
		require.Equal(t, "ERROR Too many open connections\r\n", string(reply))
		require.NoError(t, nc.Close())
	}
	require.EqualValues(t, flood, s.Snapshot().Rejected)
	require.Equal(t, 3, s.connections())
	in[0].send("mn\n")
	in[0].expect("MN")
	require.NoError(t, in[1].nc.Close())
	require.Eventually(t, func() bool { return s.connections() == 2 }, time.Minute, time.Millisecond)
	p := dial(t, s)
	p.send("mn\n")
	p.expect("MN")
	require.Zero(t, s.budget.Used())
}
