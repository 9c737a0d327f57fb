//go:build !race

// A stopping node closes its connections once no client has asked it for 200 ms. With the race
// detector, a busy machine can pause the client for longer than that.

package store_test

import (
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/process"
)

// A stopping node keeps its connections open after its last shard has moved. Otherwise a client with
// an older map could send an increment just as the connection closes, and not learn its outcome.
func TestARollingRestartLosesNoReply(t *testing.T) {
	process.NeedsCluster(t)
	node := process.Options{Flags: []string{"--shards", "64", "--stop-delay", "0s", "--drain-timeout", "1m"}}
	nodes := process.StartCluster(t, node, node, node)
	nodes.AwaitEven()
	nodes.AwaitVoters()
	s := newShop(t, nodes.Listen(0))
	var over atomic.Bool
	var callers sync.WaitGroup
	defer callers.Wait()
	defer over.Store(true)
	for range 16 {
		callers.Go(func() {
			for !over.Load() {
				_, err := s.visits.Add(t.Context(), rand.N(ids), 1)
				assert.NoError(t, err)
				time.Sleep(time.Millisecond)
			}
		})
	}
	for i := range nodes.Nodes {
		require.NoError(t, nodes.Nodes[i].Stop())
		nodes.Start(i)
		nodes.AwaitEven()
	}
}
