package forward

import (
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/bubble"
)

// crowd is requests for one shard, which fail until it is served.
type crowd struct {
	Node
	served              atomic.Bool
	tries, done, failed atomic.Int64
	all                 sync.WaitGroup
}

func (c *crowd) add(count int, within time.Duration) {
	deadline := time.Now().Add(within)
	for range count {
		c.all.Go(func() {
			defer c.lines.pass(7)
			for turn := make(chan struct{}); c.lines.wait(7, deadline, func() { turn <- struct{}{} }); {
				<-turn
				if c.tries.Add(1); c.served.Load() {
					c.done.Add(1)
					return
				}
			}
			c.failed.Add(1)
		})
	}
}

func TestOnlyTheFirstOfALineTriesAgain(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var c crowd
		c.add(1000, 7*time.Second)
		time.Sleep(3 * time.Second)
		require.Less(t, c.tries.Load(), int64(25))

		c.served.Store(true)
		c.MapChanged()
		time.Sleep(firstLinePause)
		synctest.Wait()
		require.EqualValues(t, 1000, c.done.Load())
		time.Sleep(time.Second)
		synctest.Wait()
		require.Empty(t, c.lines.byShard)
	})
}

func TestALineEndsWithoutANewMap(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var c crowd
		c.add(1000, 7*time.Second)
		time.Sleep(3 * time.Second)
		c.served.Store(true)
		time.Sleep(longestLinePause)
		synctest.Wait()
		require.EqualValues(t, 1000, c.done.Load())
	})
}

func TestEachOfALineKeepsItsDeadline(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var c crowd
		c.add(100, 7*time.Second)
		synctest.Wait()
		c.add(100, time.Second)
		time.Sleep(time.Second - longestLinePause - leastForTry)
		require.Zero(t, c.failed.Load())
		time.Sleep(longestLinePause + leastForTry)
		require.EqualValues(t, 100, c.failed.Load())
		c.all.Wait()
		require.EqualValues(t, 200, c.failed.Load())
	})
}
