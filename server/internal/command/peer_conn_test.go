package command

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// The clock is read once for all requests that arrive together.
func TestClockIsReadOnceForEachArrival(t *testing.T) {
	c := start(t).Conversation().(*peerConn)
	defer c.Close()
	ask := func(read uint64) int64 {
		c.serve([]byte("mn\r\n"), read, replyTarget{local: func([]byte, bool, error) {}})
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
