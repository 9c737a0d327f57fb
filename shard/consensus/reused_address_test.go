package consensus

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/bubble"
	"github.com/leasecache/leasecache/internal/test/process"
)

// Platforms reuse addresses: a node of one cluster gets the address of a dead node of another. The
// clusters stay apart, and the log says so, but not at each of many connections.
func TestAddressOfADeadNodeOfAnotherCluster(t *testing.T) {
	process.NeedsTime(t)
	bubble.Test(t, func(t *testing.T) {
		o, other := newObserver(t), newObserver(t)
		other.net = o.net
		var dead, moved *running
		for _, host := range []string{"a", "b", "c"} {
			dead = o.start(o.config("n"+host, "a:1", "b:1", "c:1").at(host))
		}
		for _, host := range []string{"d", "e", "f"} {
			moved = other.start(other.config("n"+host, "d:1", "e:1", "f:1").at(host))
		}
		inThree := func(o *observer) func() bool {
			return func() bool { sum, by := o.served(); return sum == 32 && len(by) == 3 }
		}
		o.eventually("all serve", 30*time.Second, inThree(o))
		other.eventually("all of the other cluster serve", 30*time.Second, inThree(other))
		time.Sleep(5 * time.Second) // until all vote

		dead.kill()
		require.NoError(t, moved.stopClean())
		var log logBuffer
		moved.cfg.Logger = log.logger()
		moved = other.start(moved.cfg.at("c"))
		time.Sleep(30 * time.Second)
		o.allServed(time.Second)
		require.True(t, inThree(other)())
		require.Equal(t, "c:1", moved.advertisedAddr())
		require.Equal(t, 1, log.count("another cluster expects one of its nodes at this address"))
		time.Sleep(time.Minute)
		require.Equal(t, 2, log.count("another cluster expects one of its nodes at this address"))
	})
}
