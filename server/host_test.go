package server

import (
	"bufio"
	"math"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/server/owner"
	"github.com/leasecache/leasecache/shard"
)

// pausableKeeper opens no shards by itself. A test can pause the process in the command lm.
type pausableKeeper struct {
	Keeper
	pause atomic.Pointer[func()]
}

func (m *pausableKeeper) Map(addr string) shard.Map {
	if f := m.pause.Load(); f != nil {
		(*f)()
	}
	return m.Keeper.Map(addr)
}

// farFuture is an end that is not reached, but still checked.
const farFuture = math.MaxInt64 - 1

func startWithoutSession(t *testing.T, loops int) (*Server, *pausableKeeper) {
	m := &pausableKeeper{}
	s := start(t, func(c *Config) {
		m.Keeper = c.Keeper
		c.Keeper, c.Loops = m, loops
	})
	return s, m
}

func openAll(t *testing.T, h Host, epoch shard.Epoch) {
	t.Helper()
	for id := range shard.ID(16) {
		require.NoError(t, h.Open(id, owner.Start{Epoch: epoch}))
	}
}

// Clients may reconnect before a restarted node has a session.
func TestClientsWaitForTheFirstSession(t *testing.T) {
	eachTransport(t, 2, func(t *testing.T, loops int) {
		s, _ := startWithoutSession(t, loops)
		h, p := s.Host(), dial(t, s)
		p.send("lg k\n")
		require.NoError(t, p.nc.SetReadDeadline(time.Now().Add(50*time.Millisecond)))
		_, err := p.r.Peek(1)
		require.ErrorIs(t, err, os.ErrDeadlineExceeded, "the request is held")
		require.NoError(t, p.nc.SetReadDeadline(time.Now().Add(time.Minute)))
		require.True(t, h.Extend(1, farFuture, farFuture))
		p.expect("SERVER_ERROR unavailable: this node does not own the shard; nothing was done") // there is no map
	})
}

// R2, U8: a session is suspended by the first clock that reaches its end, before the next batch.
// If it is extended, everything is there again; after its end nothing is.
func TestSchedule_R2_SessionEndsByEitherClock(t *testing.T) {
	eachTransport(t, 2, func(t *testing.T, loops int) {
		s, _ := startWithoutSession(t, loops)
		h, p := s.Host(), dial(t, s)
		p.send("lg k\n")
		p.expect("SERVER_ERROR unavailable: this node does not own the shard: it has no session at present; nothing was done")
		require.True(t, h.Extend(1, farFuture, farFuture))
		p.send("lg k\n")
		p.expect("SERVER_ERROR unavailable: this node does not own the shard; nothing was done")
		openAll(t, h, 5)
		p.send("set k 0 0 1\nv\nget k\nlg l\n")
		p.expect("STORED")
		p.expect("VALUE k 0 1")
		p.expect("v")
		p.expect("END")
		require.Contains(t, p.line(), "LE L")
		waits := dial(t, s)
		waits.send("version\nlg l w60000\nversion\n")
		require.Contains(t, waits.line(), "VERSION") // a connection is closed if the session ends before its batch has
		require.EqualValues(t, 1, s.owner.Stats().Parked)

		_, wall := h.Clock()
		require.True(t, h.Extend(1, farFuture, wall)) // as after a sleep of the machine, in which the monotonic clock stood still
		p.send("lg k\n")
		p.expect("SERVER_ERROR unavailable: this node does not own the shard: it has no session at present; nothing was done")
		waits.expect("SERVER_ERROR unavailable: this node does not own the shard any more; nothing was done")
		require.Contains(t, waits.line(), "VERSION")
		require.True(t, h.Extend(1, farFuture, farFuture))
		p.send("get k\n")
		p.expect("VALUE k 0 1")
		p.expect("v")
		p.expect("END")
		h.Lapse(1)
		require.False(t, h.Extend(1, farFuture, farFuture), "an ended session is never extended")

		require.True(t, h.Extend(2, farFuture, farFuture))
		openAll(t, h, 6)
		p.send("get k\nset k 0 0 1\nw\nget k\n")
		p.expect("END")
		p.expect("STORED")
		p.expect("VALUE k 0 1")
		p.expect("w")
		p.expect("END")
		mono, _ := h.Clock()
		require.True(t, h.Extend(2, mono, farFuture))
		p.send("lg k\n")
		p.expect("SERVER_ERROR unavailable: this node does not own the shard: it has no session at present; nothing was done")
	})
}

// The schedule is at clock.Session.Live.
func TestRepliesOfAPausedBatchAreDropped(t *testing.T) {
	eachTransport(t, 1, func(t *testing.T, loops int) {
		s, m := startWithoutSession(t, loops)
		h, p := s.Host(), dial(t, s)
		require.True(t, h.Extend(1, farFuture, farFuture))
		openAll(t, h, 5)
		p.send("set k 0 0 1\nv\n")
		p.expect("STORED")
		other := dial(t, s)
		other.send("get k\n")
		other.expect("VALUE k 0 1")
		other.expect("v")
		other.expect("END")

		paused := make(chan struct{})
		pause := func() {
			m.pause.Store(nil)
			close(paused)
			_, wall := h.Clock()
			require.True(t, h.Extend(1, farFuture, wall))
		}
		m.pause.Store(&pause)
		p.send("get k\nlm\nget k\n")
		<-paused
		requireClosed(t, p)
		fresh := dial(t, s)
		fresh.send("lg k\n")
		fresh.expect("SERVER_ERROR unavailable: this node does not own the shard: it has no session at present; nothing was done")
	})
}

// A node that was paused gets a new session while it executes the requests that arrived meanwhile.
func TestRepliesOfABatchDuringWhichASessionBeginsAreSent(t *testing.T) {
	eachTransport(t, 1, func(t *testing.T, loops int) {
		s, m := startWithoutSession(t, loops)
		h, p := s.Host(), dial(t, s)
		require.True(t, h.Extend(1, farFuture, farFuture))
		h.Lapse(1)
		begin := func() { h.Extend(2, farFuture, farFuture) }
		m.pause.Store(&begin)
		p.send("lg k\nlm\n")
		p.expect("SERVER_ERROR unavailable: this node does not own the shard: it has no session at present; nothing was done")
		require.NotEmpty(t, p.line())
		require.EqualValues(t, 2, s.session.Live())
	})
}

// requireClosed expects that the connection is closed without a reply.
func requireClosed(t *testing.T, p *testClient) {
	t.Helper()
	require.NoError(t, p.nc.SetReadDeadline(time.Now().Add(time.Minute)))
	_, err := bufio.NewReader(p.nc).ReadByte()
	require.Error(t, err)
	require.NotErrorIs(t, err, os.ErrDeadlineExceeded, "it stays open")
}

// An intent moves with its shard. A damaged handover opens nothing.
func TestHandover(t *testing.T) {
	t.Parallel()
	from, m := startWithoutSession(t, 0)
	to, _ := startWithoutSession(t, 2)
	epoch := m.Keeper.(singleNodeKeeper).State(0).Epoch // the epoch of the keeper's notes
	a, b := from.Host(), to.Host()
	require.True(t, a.Extend(1, farFuture, farFuture))
	require.True(t, b.Extend(2, farFuture, farFuture))
	openAll(t, a, epoch)
	p, q := dial(t, from), dial(t, to)
	p.send("lw k F\n")
	token := strings.Fields(p.line())[1]
	id := shard.Of([]byte("k"), 16)
	_, ok := a.Leave(id, epoch-1)
	require.False(t, ok)
	p.send("flush_all 1\n")
	p.expect("OK")
	moved, ok := a.Leave(id, epoch)
	require.True(t, ok)
	p.send("lg k\n")
	p.expect("SERVER_ERROR unavailable: this node does not own the shard: it is being moved; nothing was done")

	require.Error(t, b.OpenMoved(id, owner.Start{Epoch: epoch + 1}, moved[:len(moved)-1]))
	q.send("lg k\n")
	q.expect("SERVER_ERROR unavailable: this node does not own the shard; nothing was done")
	require.NoError(t, b.OpenMoved(id, owner.Start{Epoch: epoch + 1}, moved))
	q.send("lg k\n")
	require.Contains(t, q.line(), "QU")
	q.send("lc k " + token + "\nset k 0 0 1\nv\nget k\n")
	q.expect("HD")
	q.expect("STORED")
	q.expect("VALUE k 0 1")
	q.expect("v")
	q.expect("END")
	require.Eventually(t, func() bool {
		q.send("mg k\n")
		return q.line() == "EN"
	}, time.Minute, 10*time.Millisecond, "the flush of the former owner")
	require.Equal(t, []shard.ID{id}, b.Rest(2))
	require.Len(t, a.Rest(1), 15)
}
