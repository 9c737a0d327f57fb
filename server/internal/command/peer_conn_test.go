package command

import (
	"testing"

	"github.com/stretchr/testify/require"

	internode "github.com/leasecache/leasecache/internal/peer"

	"github.com/leasecache/leasecache/server/route"
	"github.com/leasecache/leasecache/shard"
)

// The clock is read once for all requests that arrive together.
func TestClockIsReadOnceForEachArrival(t *testing.T) {
	c := start(t).Conversation().(*peerConn)
	defer c.Close()
	ask := func(read uint64) int64 {
		c.serve(internode.Request{Payload: []byte("mn\r\n"), Read: read}, replyTarget{local: func([]byte, bool, error) {}})
		return c.at.Now
	}
	first := ask(1)
	require.Equal(t, first, ask(1), "together")
	second := ask(3)
	require.Greater(t, second, first)
	require.Equal(t, second, ask(3))
	alone := ask(0)
	require.Greater(t, alone, second)
	require.Greater(t, ask(0), alone)
}

// The outcome of a forwarded request is unknown if the session of its arrival has ended, and not if there was none.
func TestOutcomeAfterAChangeOfTheSession(t *testing.T) {
	c := start(t).Conversation().(*peerConn)
	defer c.Close()
	live := c.node.Session.Live()
	for arrival, want := range map[shard.Session]error{live: nil, 0: nil, live + 1: route.ErrUnknown} {
		c.at, c.read = c.node.Session.Read(), 1
		c.at.Session = arrival
		var got []byte
		c.serve(internode.Request{Payload: []byte("delete k\r\n"), Read: 1}, replyTarget{local: func(reply []byte, _ bool, _ error) { got = reply }})
		_, err := route.ReadDone(got)
		require.Equal(t, want, err, "session %d", arrival)
	}
}
