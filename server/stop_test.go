package server

import (
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Clients that send all the time do not delay a stop.
func TestStopEndsBusyClients(t *testing.T) {
	s, stop := startStoppable(t, nil)
	batch := strings.Repeat("lw k F\r\nmn\r\nset s 0 0 1000\r\n"+strings.Repeat("x", 1000)+"\r\n", 40)
	for range 8 {
		p := dial(t, s)
		go func() { _, _ = io.Copy(io.Discard, p.nc) }()
		go func() {
			for {
				if _, err := io.WriteString(p.nc, batch); err != nil {
					return
				}
			}
		}()
	}
	require.Eventually(t, func() bool { return s.Snapshot().BytesRead > 1<<20 }, time.Minute, time.Millisecond)
	require.Less(t, stop(2*time.Minute), time.Minute)
}

// A busy connection must notice the stop:
//
//	1 C's batch waits to be written. 2 Stop ends all reads, with a deadline in the past. 3 The batch is done, and
//	C sets the deadline of its next read. 4 Nothing would wake that read.
func TestStopReachesABusyConnection(t *testing.T) {
	t.Parallel()
	s, stop := startStoppable(t, func(c *Config) { c.StallTimeout = 3 * time.Minute })
	p := dial(t, s)
	value := strings.Repeat("v", 1<<20)
	p.send(fmt.Sprintf("set big 0 0 %d\n%s\n", len(value), value))
	p.expect("STORED")
	p.send("mn\nget b") // sets a deadline for the rest of the request
	p.expect("MN")
	p.send("ig\n" + strings.Repeat("get big\n", 40))
	p.awaitReply()
	took := make(chan time.Duration)
	go func() { took <- stop(2 * time.Minute) }()
	require.Eventually(t, func() bool { return s.ctx.Err() != nil }, time.Minute, time.Millisecond)
	time.Sleep(100 * time.Millisecond)
	require.NoError(t, p.nc.SetReadDeadline(time.Now().Add(time.Minute)))
	go func() { _, _ = io.Copy(io.Discard, p.r) }()
	require.Less(t, <-took, time.Minute)
}

func TestStopCountsNoConnectionAsStalled(t *testing.T) {
	s, stop := startStoppable(t, func(c *Config) { c.StallTimeout = 10 * time.Second })
	for range 3 {
		p := dial(t, s)
		p.send("mn\n")
		p.expect("MN")
	}
	stop(5 * time.Second)
	require.Zero(t, s.Snapshot().Stalled)
}

func TestUnreadRepliesCountAsStalled(t *testing.T) {
	t.Parallel()
	eachTransport(t, 2, func(t *testing.T, loops int) {
		var log strings.Builder
		s, stop := startStoppable(t, func(c *Config) {
			c.Loops, c.StallTimeout, c.Logger = loops, 200*time.Millisecond, slog.New(slog.NewTextHandler(&log, nil))
		})
		p := dial(t, s)
		value := strings.Repeat("v", 1<<20)
		p.send(fmt.Sprintf("set big 0 0 %d\n%s\n", len(value), value))
		p.expect("STORED")
		p.send(strings.Repeat("get big\n", 40))
		require.Eventually(t, func() bool { return s.connections() == 0 }, time.Minute, 10*time.Millisecond)
		require.EqualValues(t, 1, s.Snapshot().Stalled)
		stop(5 * time.Second)
		require.Contains(t, log.String(), "the client read its replies too slowly or not at all for --stall-timeout 200ms")
	})
}

// If a late reply cannot be written, the connection is closed, even if it only waits for
// requests. Otherwise the client would wait for the rest of the reply.
func TestReplyThatCannotBeWrittenEndsTheConnection(t *testing.T) {
	t.Parallel()
	s := start(t, func(c *Config) { c.StallTimeout = 300 * time.Millisecond })
	holder, p := dial(t, s), dial(t, s)
	require.NoError(t, p.nc.(*net.TCPConn).SetReadBuffer(16<<10))
	token := holder.lease("k")
	value := strings.Repeat("v", 1<<20)
	p.send(strings.Repeat("lg k v w60000\n", 7))
	require.Eventually(t, func() bool { return s.Snapshot().Leases.Parked == 7 }, time.Minute, time.Millisecond)
	holder.send(fmt.Sprintf("ls k %d L%s\n%s\n", len(value), token, value))
	holder.expect("HD")
	require.Eventually(t, func() bool { return s.connections() == 1 }, time.Minute, 10*time.Millisecond)
	require.EqualValues(t, 1, s.Snapshot().Stalled)
}

// Requests that had arrived before the stop get a reply.
func TestStopAnswersReceivedRequests(t *testing.T) {
	t.Parallel()
	s, stop := startStoppable(t, func(c *Config) { c.StallTimeout = 10 * time.Second })
	p := dial(t, s)
	value := strings.Repeat("v", 1<<20)
	p.send(fmt.Sprintf("set big 0 0 %d\n%s\n", len(value), value))
	p.expect("STORED")
	const gets = 40
	p.send(strings.Repeat("get big\n", gets) + "mn\n")
	p.awaitReply()
	stopped := make(chan struct{})
	go func() { defer close(stopped); stop(8 * time.Second) }()
	require.Eventually(t, func() bool { return s.ctx.Err() != nil }, time.Second, time.Millisecond)
	for range gets {
		if line := p.line(); strings.HasPrefix(line, "VALUE") {
			p.expect(value, "END")
		} else {
			require.Equal(t, "END", line)
		}
	}
	p.expect("MN")
	<-stopped
}

// A lease-get that the stop interrupts has sent some values already. It ends with an error that is true of
// them, and the replies behind it still arrive.
func TestStopInterruptsAGet(t *testing.T) {
	eachTransport(t, 2, func(t *testing.T, loops int) {
		s, stop := startStoppable(t, func(c *Config) { c.Loops = loops })
		p := dial(t, s)
		value := strings.Repeat("v", 1<<20)
		p.send(fmt.Sprintf("set big 0 0 %d\n%s\n", len(value), value))
		p.expect("STORED")
		p.send("lease-get" + strings.Repeat(" big", 40) + "\nmn\n") // more than the sockets hold
		head := fmt.Sprintf("VALUE big 0 %d", len(value))
		p.expect(head)
		stopped := make(chan struct{})
		go func() { defer close(stopped); stop(time.Minute) }()
		require.Eventually(t, func() bool { return s.ctx.Err() != nil }, time.Minute, time.Millisecond)
		p.expect(value)
		line := p.line()
		for ; line == head; line = p.line() {
			p.expect(value)
		}
		require.Equal(t, "SERVER_ERROR unavailable: the node is stopping; done in part, repeat it", line)
		p.expect("MN")
		<-stopped
	})
}

// awaitReply returns when the server has begun to write, and leaves the reply unread.
func (p *testClient) awaitReply() {
	require.NoError(p.t, p.nc.SetReadDeadline(time.Now().Add(time.Minute)))
	_, err := p.r.Peek(1)
	require.NoError(p.t, err)
}
