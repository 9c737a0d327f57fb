package peer

import (
	"context"
	"encoding/binary"
	"fmt"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/shard"
)

// laneConn opens a connection of a lane.
func laneConn(t *testing.T, l *Listener, of connID) net.Conn {
	t.Helper()
	cfg := Config{CheckName: shard.CheckName, Hello: hello("n1")}.withDefaults()
	nc, _, err := cfg.connect(t.Context(), l.Addr().String(), peerFrames, "", of)
	require.NoError(t, err)
	t.Cleanup(func() { _ = nc.Close() })
	return nc
}

func requests(t *testing.T, nc net.Conn, payloads ...string) {
	t.Helper()
	var b []byte
	for i, p := range payloads {
		b = appendFrame(b, KindRequest, uint64(i+1), 0, len(p), []byte(p))
	}
	_, err := nc.Write(b)
	require.NoError(t, err)
}

// A request of a newer connection is served only after the previous connection has finished its
// current one. The rest of the previous connection is never served.
func TestConnectionsOfALaneAreServedInOrder(t *testing.T) {
	arrived, proceed := make(chan struct{}), make(chan struct{})
	served := make(chan string, 10)
	l := serve(t, Config{Hello: hello("n2")}, serveWith(func(q Request, r Reply) {
		if string(q.Payload) == "a1" {
			arrived <- struct{}{}
			<-proceed
		}
		served <- string(q.Payload)
		echo(q, r)
	}))
	release := sync.OnceFunc(func() { close(proceed) })
	t.Cleanup(release)
	requests(t, laneConn(t, l, connID{7, 1}), "a1", "a2")
	<-arrived
	// A connection in between, which is replaced before its turn.
	b := laneConn(t, l, connID{7, 2})
	requests(t, b, "b1")
	requests(t, laneConn(t, l, connID{7, 3}), "c1")
	requests(t, laneConn(t, l, connID{8, 1}), "another lane")
	require.Equal(t, "another lane", <-served)
	_ = b.SetDeadline(time.Now().Add(5 * time.Second))
	_, err := b.Read(make([]byte, 1))
	require.Error(t, err, "it is still open")
	select {
	case payload := <-served:
		require.Fail(t, payload)
	case <-time.After(20 * time.Millisecond):
	}

	// A hello that arrives after that of a newer connection closes nothing and is rejected.
	cfg := Config{CheckName: shard.CheckName, Hello: hello("n1")}.withDefaults()
	_, _, err = cfg.connect(t.Context(), l.Addr().String(), peerFrames, "", connID{7, 2})
	require.Error(t, err)

	release()
	require.Equal(t, "a1", <-served)
	require.Equal(t, "c1", <-served)
	require.Eventually(t, func() bool {
		l.turns.mu.Lock()
		defer l.turns.mu.Unlock()
		return l.turns.newest[7].conn.number == 3 && l.turns.newest[7].before == nil
	}, time.Minute, time.Millisecond)
}

// A Pool identifies its connections, so the next one waits for the previous one.
func TestReconnectWaitsForThePreviousConnection(t *testing.T) {
	var mu sync.Mutex
	var order []string
	arrived, proceed := make(chan struct{}, 1), make(chan struct{})
	l := serve(t, Config{Hello: hello("n2")}, serveWith(func(q Request, r Reply) {
		if string(q.Payload) == "first" {
			arrived <- struct{}{}
			<-proceed
		}
		mu.Lock()
		order = append(order, string(q.Payload))
		mu.Unlock()
		echo(q, r)
	}))
	var last net.Conn
	cfg := Config{CheckName: shard.CheckName, Hello: hello("n1"), Address: at(l), Lanes: 1}
	cfg.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
		var d net.Dialer
		nc, err := d.DialContext(ctx, "tcp", addr)
		last = nc
		return nc, err
	}
	p := pool(t, cfg)
	release := sync.OnceFunc(func() { close(proceed) })
	t.Cleanup(release)
	require.Equal(t, "re well", ask(t, p, "well").reply) // without received data there is a pause before the next connection
	first, err := call(p, "n2", "first", 5*time.Second)
	require.NoError(t, err)
	<-arrived
	_ = last.Close()
	o := first.get(t)
	require.True(t, o.sent)
	require.ErrorContains(t, o.err, "connection to n2 lost")
	second, err := call(p, "n2", "second", 5*time.Second)
	require.NoError(t, err)
	time.Sleep(20 * time.Millisecond)
	require.Empty(t, second)
	release()
	require.Equal(t, "re second", second.get(t).reply)
	mu.Lock()
	defer mu.Unlock()
	require.Equal(t, []string{"well", "first", "second"}, order)
}

// A request that is read after its deadline is not served, even if it was sent before the
// connection was established.
func TestLateRequestsAreNotServed(t *testing.T) {
	for attempt := 1; !lateRequests(t); attempt++ {
		require.Less(t, attempt, 100)
	}
}

// lateRequests makes three calls whose requests arrive when the first and the last are late. It returns false if the
// machine was too busy to send them in time.
func lateRequests(t *testing.T) (sent bool) {
	var served []string
	l := serve(t, Config{Hello: hello("n2")}, serveWith(func(q Request, r Reply) {
		served = append(served, string(q.Payload))
		echo(q, r)
	}))
	held := make(chan struct{})
	holds := false
	cfg := Config{CheckName: shard.CheckName, Hello: hello("n1"), Address: at(l), Lanes: 1}
	cfg.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
		var d net.Dialer
		nc, err := d.DialContext(ctx, "tcp", addr)
		return &delayedConn{Conn: nc, until: held, holds: &holds}, err
	}
	p := pool(t, cfg)
	holds = true // the first write after the handshake
	var calls []waiter
	for i, timeout := range []time.Duration{50 * time.Millisecond, time.Minute, 50 * time.Millisecond} {
		w, err := call(p, "n2", fmt.Sprint("call ", i), timeout)
		require.NoError(t, err)
		calls = append(calls, w)
	}
	first, last := calls[0].get(t), calls[2].get(t)
	require.ErrorIs(t, first.err, ErrDeadline)
	require.ErrorIs(t, last.err, ErrDeadline)
	close(held)
	require.Equal(t, "re call 1", calls[1].get(t).reply)
	require.Equal(t, []string{"call 1"}, served)
	return first.sent && last.sent
}

// delayedConn delays writes after the handshake, as a network may.
type delayedConn struct {
	net.Conn
	until  chan struct{}
	holds  *bool
	writes int
}

func (h *delayedConn) Write(b []byte) (int, error) {
	if h.writes++; *h.holds && h.writes > 2 {
		<-h.until
	}
	return h.Conn.Write(b)
}

// A better sample replaces the old one at once, a worse one only an old one.
func TestClockSample(t *testing.T) {
	c := &conn{}
	now := time.Now()
	pong := func(theirs time.Duration) []byte { return binary.BigEndian.AppendUint64(nil, uint64(theirs)) }
	c.mu.clock = clockSample{theirs: int64(time.Minute), ours: now.Add(-time.Second)}
	before := c.mu.clock
	c.addClockSample(pong(time.Minute + time.Second/2)) // it took half a second to arrive
	require.Equal(t, before, c.mu.clock)
	c.addClockSample(pong(time.Minute + 2*time.Second))
	require.Equal(t, int64(time.Minute+2*time.Second), c.mu.clock.theirs)
	c.mu.clock.ours = now.Add(-maxSampleAge)
	c.addClockSample(pong(time.Minute))
	require.Equal(t, int64(time.Minute), c.mu.clock.theirs)
	c.addClockSample(nil)
	require.Equal(t, int64(time.Minute), c.mu.clock.theirs)

	p := clockSample{theirs: 100, ours: now}
	require.Equal(t, int64(107), p.deadline(now.Add(7)))
	require.Equal(t, int64(1), p.deadline(now.Add(-time.Hour)), "not 0, which means no deadline")
	require.Zero(t, p.deadline(time.Time{}))
	require.Zero(t, clockSample{}.deadline(now))
}

// A request behind other frames arrived later than those of the previous read.
func TestPingStartsANewRead(t *testing.T) {
	reads := make(chan uint64, 10)
	l := serve(t, Config{Hello: hello("n2")}, serveWith(func(q Request, r Reply) {
		reads <- q.Read
		echo(q, r)
	}))
	nc := laneConn(t, l, connID{})
	requests(t, nc, "a")
	first := <-reads
	one := appendFrame(appendFrame(nil, ping, 0, 0, 0), cancelled, 2, 0, 0)
	_, err := nc.Write(appendFrame(appendFrame(one, KindRequest, 3, 0, 0), KindRequest, 4, 0, 0))
	require.NoError(t, err)
	second := <-reads
	require.NotEqual(t, first, second)
	require.Equal(t, second, <-reads)
}
