//go:build !race

package system

import (
	"context"
	"encoding/json"
	"fmt"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/netlab"
	"github.com/leasecache/leasecache/internal/test/process"
)

// A node is cut off from the others. They take its keys, it never serves its old values, and both sides name it.
func TestIncidentPartition(t *testing.T) {
	process.NeedsCluster(t)
	t.Parallel()
	lab := netlab.New(t, 3)
	in := newIncident(t, inLab(lab)...)
	in.AwaitVoters()
	shards, err := in.Owned(2, 0)
	require.NoError(t, err)
	key, n1, n3 := keyOf("plain", shards[0]), in.Nodes[0], in.Nodes[2]
	require.Contains(t, sendTo(t, n3, "set "+key+" 0 0 3\r\nold"), "STORED")

	lab.CutBoth(2, 0)
	lab.CutBoth(2, 1)
	awaitMetric(t, n1, `nodes{state="down"}`, 1)
	require.Eventually(t, func() bool { return sendTo(t, n1, "set "+key+" 0 0 5\r\nnewer") == "STORED" }, patience, 50*time.Millisecond)
	require.Contains(t, sendTo(t, n3, "lg "+key+" v"), "SERVER_ERROR")
	require.Zero(t, metric(t, n3, "leasecache_ready"))
	awaitMetric(t, n1, `peer_probe_failures_total{peer="n3"}`, 1)
	in.awaitFinding(0, "node", "n3 does not reply")
	in.awaitFinding(2, "quorum", "n3 is cut off")

	lab.Heal()
	in.AwaitEven()
	awaitMetric(t, n3, "ready", 1)
	require.NotContains(t, sendTo(t, n3, "get "+key), "VALUE "+key+" 0 3")
}

// A node gets the processor for a tenth of the time, as under a container's quota. It keeps its shards and fails no request.
func TestIncidentSlowNode(t *testing.T) {
	process.NeedsCluster(t)
	t.Parallel()
	in := newIncident(t, onLoopback(3, "--session-ttl", "30s")...)
	n1, n3 := in.Nodes[0], in.Nodes[2]
	ctx, stop := context.WithCancel(t.Context())
	var throttling sync.WaitGroup
	defer throttling.Wait()
	defer stop()
	throttling.Go(func() {
		for ctx.Err() == nil && n3.Signal(syscall.SIGSTOP) == nil {
			time.Sleep(270 * time.Millisecond)
			_ = n3.Signal(syscall.SIGCONT) // after an error the next signal fails too
			time.Sleep(30 * time.Millisecond)
		}
	})

	out, code := in.leasectl(0, "bench", "--duration", "1s", "--rate", "500", "--keys", "100", "--max-p99", "100ms", "-o", "json")
	require.Equal(t, 3, code, out)
	var bench struct{ Missed string }
	require.NoError(t, json.Unmarshal([]byte(out), &bench))
	require.Equal(t, "p99 is not below 100ms", bench.Missed)

	in.awaitFinding(0, "slow-node", "n3")
	roundTrip := func(peer string) float64 {
		const name = `leasecache_peer_probe_duration_seconds_%s{peer=%q}`
		return metric(t, n1, fmt.Sprintf(name, "sum", peer)) / metric(t, n1, fmt.Sprintf(name, "count", peer))
	}
	const alertAbove = 0.02 // of LeasecacheSlowNode
	require.Eventually(t, func() bool { return roundTrip("n3") > roundTrip("n2")+alertAbove }, patience, 100*time.Millisecond)
	require.EqualValues(t, 3, in.sum("ready"))
}
