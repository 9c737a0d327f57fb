package server

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/process"
	"github.com/leasecache/leasecache/server/reply"
)

// openClients opens connections that send a request and read nothing.
func openClients(t *testing.T, s *Server, n int, request string) {
	t.Helper()
	for range n {
		p := dial(t, s)
		require.NoError(t, p.nc.(*net.TCPConn).SetReadBuffer(4<<10))
		_, _ = io.WriteString(p.nc, request) // fails if the server closes the connection
	}
}

// requireBudgetReturned closes all connections and checks that they have returned their memory.
func requireBudgetReturned(t *testing.T, s *Server) {
	t.Helper()
	now, cancel := context.WithCancel(t.Context())
	cancel()
	s.transport.Drain(now)
	require.Eventually(t, func() bool { return s.connections() == 0 }, time.Minute, time.Millisecond)
	require.Zero(t, s.budget.Used(), "all memory is returned to the budget")
}

// Each connection may keep some MiB of replies behind a late one, but a hundred may not keep a
// hundred times that.
func TestKeptRepliesOfAllConnectionsAreBounded(t *testing.T) {
	t.Parallel()
	s := start(t, func(c *Config) { c.connMemory = 2 << 20 })
	p := dial(t, s)
	p.send(fmt.Sprintf("set big 0 0 %d\n%s\n", 100<<10, strings.Repeat("v", 100<<10)))
	p.expect("STORED")
	p.send("lg k e60000\n")
	tokenOf(t, p.line())
	openClients(t, s, 8, "lg k w60000\r\nget big big big big\r\n")
	require.Eventually(t, func() bool { return s.Snapshot().Crowded > 0 }, time.Minute, time.Millisecond)
	require.LessOrEqual(t, s.budget.Used(), s.budget.Limit()+8*2*reply.FullBatch, "each connection is checked after a batch")
	p.send("get big\n")
	require.Contains(t, p.line(), "VALUE big")
	requireBudgetReturned(t, s)
}

// Small requests do not wait for stalled clients, and large ones only until those are closed.
func TestIncompleteRequestsAreBounded(t *testing.T) {
	t.Parallel()
	s := start(t, func(c *Config) { c.connMemory, c.StallTimeout = 2<<20, time.Hour })
	set := "set k 0 0 200000\r\n" + strings.Repeat("v", 200_000)
	openClients(t, s, 10, set[:30_000])
	require.Eventually(t, s.budget.Tight, time.Minute, time.Millisecond)
	p := dial(t, s)
	p.send("set small 0 0 1\nx\nget small\n")
	p.expect("STORED", "VALUE small 0 1", "x", "END")
	require.Eventually(t, func() bool { return s.Snapshot().Crowded > 0 }, time.Minute, time.Millisecond)
	require.LessOrEqual(t, s.budget.Used(), s.budget.Limit())
	p = dial(t, s)
	p.send(strings.Replace(set, "\r", "", 1) + "\n")
	p.expect("STORED")
	requireBudgetReturned(t, s)
}

// Above the limit, the reply says how long the lease may last.
func TestParkedReadsAreBounded(t *testing.T) {
	s := start(t, func(c *Config) { c.connMemory = 2 << 20 })
	p := dial(t, s)
	p.lease("k")
	const many = 300
	openClients(t, s, 1, strings.Repeat("lg k w60000\r\n", many))
	require.Eventually(t, func() bool { return s.Snapshot().Leases.Parked == many }, time.Minute, time.Millisecond)
	require.GreaterOrEqual(t, s.budget.Used(), int64(many*reply.SlotCost))
	s.budget.Add(int(s.budget.Limit())) // as if other connections had used it up
	p.send("lg k w60000\n")
	require.Contains(t, p.line(), "WT e")
	s.budget.Add(-int(s.budget.Limit()))
	requireBudgetReturned(t, s)
	require.Zero(t, s.Snapshot().Leases.Parked)
}

// A fill answers all parked reads, each with a copy of the value. Above the limit, the others
// must retry.
func TestCopiesOfOneFillAreBounded(t *testing.T) {
	s := start(t, func(c *Config) { c.connMemory = 2 << 20 })
	p := dial(t, s)
	p.send("lg k e60000\n") // longer than a busy machine needs for the readers
	token := tokenOf(t, p.line())
	openClients(t, s, 100, "lg k v w60000\r\n")
	require.Eventually(t, func() bool { return s.Snapshot().Leases.Parked == 100 }, time.Minute, time.Millisecond)
	p.send(fmt.Sprintf("ls k %d L%s\n%s\n", 100<<10, token, strings.Repeat("v", 100<<10)))
	p.expect("HD")
	require.Zero(t, s.Snapshot().Leases.Parked)
	require.LessOrEqual(t, s.budget.Used(), s.budget.Limit()+200<<10)
	requireBudgetReturned(t, s)
}

// The server stops reading from a slow client. It does not close the connection while the
// budget has room for the unread replies.
func TestSlowClientsAreNotClosed(t *testing.T) {
	process.NeedsLinux(t, "the count of a socket's unread bytes")
	s := start(t, func(c *Config) { c.connMemory, c.StallTimeout = 8<<20, 20*time.Second })
	p := dial(t, s)
	value := strings.Repeat("v", 512<<10)
	p.send(fmt.Sprintf("set big 0 0 %d\n%s\n", len(value), value))
	p.expect("STORED")
	slow := make([]*testClient, 10)
	const gets = 16 // more than the sockets hold
	for i := range slow {
		slow[i] = dial(t, s)
		slow[i].shrinkSocket()
		slow[i].send(strings.Repeat("get big\n", gets))
	}
	time.Sleep(200 * time.Millisecond)
	for _, p := range slow {
		for range gets {
			p.expect(fmt.Sprintf("VALUE big 0 %d", len(value)), value, "END")
		}
	}
	require.Zero(t, s.Snapshot().Crowded)
}

// The clients read one after the other, so those that have not begun must leave memory for the one that reads.
func TestLateReadersAreServedWithinTheBudget(t *testing.T) {
	process.NeedsLinux(t, "the count of a socket's unread bytes")
	s := start(t, func(c *Config) { c.connMemory, c.StallTimeout = 8<<20, time.Minute })
	p := dial(t, s)
	value := strings.Repeat("v", 512<<10)
	p.send(fmt.Sprintf("set big 0 0 %d\n%s\n", len(value), value))
	p.expect("STORED")
	const gets = 12 // more than the sockets hold
	late := make([]*testClient, 30)
	// The server keeps only the rest of the reply that fills a socket. First values of different sizes spread these rests, which might otherwise all be small.
	first := func(i int) string { return value[:1+i*len(value)/len(late)] }
	for i := range late {
		p.send(fmt.Sprintf("set first%d 0 0 %d\n%s\n", i, len(first(i)), first(i)))
		p.expect("STORED")
	}
	for i := range late {
		late[i] = dial(t, s)
		late[i].send(fmt.Sprintf("mg first%d v\n", i) + strings.Repeat("get big\nmg big v\n", gets/2))
	}
	require.Eventually(t, s.budget.Tight, time.Minute, time.Millisecond)
	want := fmt.Appendf(nil, "VALUE big 0 %d\r\n%s\r\nEND\r\nVA %[1]d\r\n%s\r\n", len(value), value)
	var reading sync.WaitGroup // all at once, because a client that keeps its memory while others wait is closed
	for i, p := range late {
		reading.Go(func() {
			_, err := io.CopyN(io.Discard, p.nc, int64(len(fmt.Sprintf("VA %d\r\n%s\r\n", len(first(i)), first(i)))))
			assert.NoError(t, err)
			got := make([]byte, len(want))
			for range gets / 2 {
				assert.LessOrEqual(t, s.budget.Used(), s.budget.Limit())
				_, err := io.ReadFull(p.nc, got)
				assert.True(t, err == nil && bytes.Equal(want, got), err)
			}
		})
	}
	reading.Wait()
	require.Zero(t, s.Snapshot().Crowded)
	requireBudgetReturned(t, s)
}

func TestADeleteBehindAWaitForMemoryOutlivesItsClient(t *testing.T) {
	s := start(t, func(c *Config) { c.connMemory, c.StallTimeout = 8<<20, time.Minute })
	p, gone := dial(t, s), dial(t, s)
	p.send("set k 0 0 1\nx\nset big 0 0 500000\n" + strings.Repeat("v", 500_000) + "\n")
	p.expect("STORED", "STORED")
	s.budget.Add(7 << 20) // as if other connections had it
	gone.send("mn\nget big big big\ndelete k noreply\n")
	gone.expect("MN")
	require.NoError(t, gone.nc.(*net.TCPConn).SetLinger(0))
	require.NoError(t, gone.nc.Close())
	s.budget.Add(-7 << 20)
	require.Eventually(t, func() bool { p.send("mg k\n"); return p.line() == "EN" }, time.Minute, time.Millisecond)
}

func TestWritersWaitForMemory(t *testing.T) {
	s := start(t, func(c *Config) { c.connMemory, c.StallTimeout = 2<<20, time.Minute })
	value := func(i int) string { return strings.Repeat(fmt.Sprintf("%04d", i), 100_000) }
	writers := make([]*testClient, 16)
	var sending sync.WaitGroup
	for i := range writers {
		writers[i] = dial(t, s)
		sending.Go(func() { // an error shows as a missing reply
			_, _ = fmt.Fprintf(writers[i].nc, "set k%d 0 0 400000\r\n%s", i, value(i))
			time.Sleep(50 * time.Millisecond)
			_, _ = io.WriteString(writers[i].nc, "\r\n")
		})
	}
	sending.Wait()
	for i, p := range writers {
		p.expect("STORED")
		p.send(fmt.Sprintf("mg k%d v\n", i))
		p.expect("VA 400000", value(i))
	}
	require.Zero(t, s.Snapshot().Crowded)
	requireBudgetReturned(t, s)
}
