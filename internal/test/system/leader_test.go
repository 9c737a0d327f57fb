//go:build !race

// The measured times are promised without the race detector.

package system

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/process"
)

// TestLeaderWithoutShards kills a drained leader. Only the first intent of an epoch may notice.
func TestLeaderWithoutShards(t *testing.T) {
	process.NeedsQuiet(t)
	process.NeedsCluster(t)
	t.Parallel()
	ttl := 10 * time.Second // longer than an election on a busy machine
	if process.QuietMachine() {
		ttl = sessionTTL
	}
	with := process.Options{Flags: faultFlags("--session-ttl", ttl.String())}
	c := process.StartCluster(t, with, with, with)
	c.AwaitVoters()
	leader := c.Leader()
	adminCommand(t, c, leader, "drain", fmt.Sprintf(`{"node":"n%d"}`, leader+1))
	others := slices.DeleteFunc(all(len(c.Nodes)), func(i int) bool { return i == leader })
	c.Await("the other nodes own all shards", func() error {
		for _, i := range others {
			if owned, err := c.Owned(i, i); err != nil || len(owned) != faultShards/2 {
				return fmt.Errorf("n%d owns %v: %w", i+1, owned, err)
			}
		}
		return nil
	})
	require.Equal(t, leader, c.Leader(), "the drained node is still the leader")

	var done, failed atomic.Int64
	end := make(chan struct{})
	var clients sync.WaitGroup
	for i := range 4 {
		clients.Go(func() { dataCommands(t, i, c.Listen(others[i%2]), end, &done, &failed) })
	}
	require.Eventually(t, func() bool { return done.Load() > 1000 }, patience, time.Millisecond)
	require.NoError(t, c.Nodes[leader].Kill())
	begun := time.Now()
	require.NotEqual(t, leader, c.Leader())
	elected := time.Since(begun)
	before := done.Load()
	time.Sleep(ttl*6/5 + time.Second) // without a leader the sessions would have ended
	close(end)
	clients.Wait()
	t.Logf("a new leader after %v; %d data commands, %d failed", elected.Round(time.Millisecond), done.Load(), failed.Load())
	require.Greater(t, done.Load(), before)
	require.Zero(t, failed.Load())
}

// dataCommands sends data commands until end is closed.
func dataCommands(t *testing.T, client int, addr string, end chan struct{}, done, failed *atomic.Int64) {
	for n := 0; ; n++ {
		select {
		case <-end:
			return
		default:
		}
		c := dial(t, addr)
		for _, line := range firstLines(t, c, dataRequests(client, n)) {
			done.Add(1)
			if strings.Contains(line, "ERROR") {
				t.Error(line)
				failed.Add(1)
			}
		}
		_ = c.Close() // all replies have arrived
		time.Sleep(20 * time.Millisecond)
	}
}

// dataRequests returns requests for keys of many shards. Each client has its own, because another one's invalidation may
// fail a store that has waited.
func dataRequests(client, n int) (requests []string) {
	for i := range 8 {
		key := fmt.Sprintf("key%d-%d", client, n*8+i)
		requests = append(requests, "set "+key+" 0 0 1\r\nv\r\n", "touch "+key+" 60\r\n", "ld "+key+"\r\n", "lg "+key+"\r\n", "ls "+key+" 1 L1\r\nv\r\n")
	}
	return requests
}
