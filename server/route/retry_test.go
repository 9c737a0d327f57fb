package route

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestRetry(t *testing.T) {
	const ms = time.Millisecond
	for name, c := range map[string]struct {
		retry    Retry
		deadline time.Duration
		lost     bool
		pauses   int
		total    time.Duration
	}{
		"a shard moves":                {Retry{}, 2000 * ms, false, 19, 675 * ms},
		"a change waits for the move":  {Retry{Persistent: true}, 2000 * ms, false, 52, 1995 * ms},
		"the deadline is near":         {Retry{}, 35 * ms, false, 2, 15 * ms},
		"the deadline has passed":      {Retry{Persistent: true}, -ms, false, 0, 0},
		"a connection was closed":      {Retry{AtOnce: true}, 2000 * ms, true, 5, 100 * ms},
		"the owner is lost":            {Retry{Persistent: true}, 2000 * ms, true, 5, 100 * ms},
		"behind a request that waited": {Retry{Hurried: true}, 2000 * ms, true, 0, 0},
		"hurried, but the shard moves": {Retry{Hurried: true}, 2000 * ms, false, 19, 675 * ms},
	} {
		pauses, total := 0, time.Duration(0)
		for {
			pause, again := c.retry.Next(c.deadline-total, c.lost)
			if !again {
				break
			}
			require.LessOrEqual(t, pause, maxPause, name)
			pauses, total = pauses+1, total+pause
		}
		require.Equal(t, c.pauses, pauses, name)
		require.Equal(t, c.total, total, name)
		require.Equal(t, c.lost || c.retry.Hurried, c.retry.LookupOver(), name)
	}
}
