package admin

import (
	"context"
	"crypto/x509"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/peer"
	"github.com/leasecache/leasecache/internal/storage/disk"
	"github.com/leasecache/leasecache/internal/test/desktop"
	"github.com/leasecache/leasecache/internal/test/memdisk"
	"github.com/leasecache/leasecache/server"
	"github.com/leasecache/leasecache/shard"
	"github.com/leasecache/leasecache/shard/single"
)

var writeMetricsPage = flag.Bool("write-metrics", false, "write docs/reference/metrics.md")

const metricsPageHead = `# Metrics

<!-- Generated: go test ./server/admin -run TestMetricsPage -write-metrics -->

'GET /metrics' on the admin port and on the health port serves these Prometheus metrics, and those of Go ('go_') and of the
process ('process_'). The [runbook](../runbook.md) has the alerts. Latencies are sampled inside the node, so a paused node looks fast by them.

- Released names, labels and units do not change. Counters start at zero when the process starts; 'stats reset' does not affect them.
- No label contains a key or a client. 'peer' has a value for each other member, and all other labels have a fixed set of values.
- Histograms have 19 buckets from 10 µs to 10 s, in steps of 1, 2.5 and 5. A 'verb' appears with its first request.
- Metrics of the disk tier need '--disk'. Those of Raft, sessions and moves need a data directory.

Besides the alerts, these are worth watching. Their names are shown without the prefix 'leasecache_'.

| if this grows | the likely cause is |
|---|---|
| 'raft_term' | repeated elections; check the disks and the network |
| 'moves_total{result="called off"}' | a receiving node that did not reply in time |
| 'forwards_total' | clients that do not know the shard map |
| 'commands_total{verb="lw",outcome="unavailable"}' | failing updates; 'unavailable_total' has the [reason](../runbook.md#leasecacheunavailable) |
| 'intents_run_out_total' | slow transactions, crashed writers, or intents that are too short |
| 'leases_refused_total' | races that the cache has caught; for 'superseded', leases that are too short; for 'owner', a restart |
| 'disk_tier_rows', to its maximum | too little '--disk-memory' |
| 'disk_tier_not_admitted_total{reason="overflow"}' | values that are evicted faster than the disk can write them |
| 'connections_closed_total' | for 'binary', a client with the wrong protocol; for 'memory', clients that do not read their replies |

## All metrics

| name | type | labels | meaning |
|---|---|---|---|
`

type unreachablePeers struct{}

func (unreachablePeers) Call(peer.Call) error { return peer.ErrUnreachable }

// withAllMetrics returns the admin server of a node with a disk tier, a peer, certificates and a request.
func withAllMetrics(t *testing.T) *Server {
	quiet := slog.New(slog.DiscardHandler)
	keeper, err := single.Ephemeral(single.Options{Shards: 1, ClusterID: "c1"}, true)
	require.NoError(t, err)
	srv, err := server.New(server.Config{
		Listen: "127.0.0.1:0", Memory: 64 << 20, Keeper: keeper, Logger: quiet, Peers: unreachablePeers{},
		Disk: disk.New(disk.Options{Dir: new(memdisk.Dir), Size: disk.MinSize, Memory: 1 << 20, Logger: quiet}),
	})
	require.NoError(t, err)
	srv.Proofs().Install(1, `[{"prefixes":["followed:"]}]`)
	go srv.Serve()
	t.Cleanup(func() { require.NoError(t, srv.Stop(context.Background())) })
	require.NoError(t, srv.Host().Route(shard.Map{
		Version: 1, Cluster: "c1", Shards: 1, Hash: shard.HashName, SessionTTL: 3000, Owners: []shard.Owner{0}, Epochs: []shard.Epoch{1},
		Nodes: []shard.Node{{ID: "n1", Addr: "h:1", State: shard.Alive}, {ID: "n2", Addr: "h:2", State: shard.Alive}},
	}))
	s, err := New(Options{Certificates: func() []*x509.Certificate {
		return []*x509.Certificate{{NotAfter: time.Unix(100, 0)}, {NotAfter: time.Unix(300, 0)}, {NotAfter: time.Unix(200, 0)}}
	}}, srv, &fakeCluster{}, quiet)
	require.NoError(t, err)
	go s.Serve()
	t.Cleanup(func() { require.NoError(t, s.Stop(context.Background())) })
	s.CountDroppedLogLines(new(atomic.Uint64))

	nc, err := net.Dial("tcp", srv.Addr().String())
	require.NoError(t, err)
	defer nc.Close()
	_, err = io.WriteString(nc, "get k\r\n")
	require.NoError(t, err)
	require.Eventually(t, func() bool {
		l := srv.Latencies()
		return len(l.Commands) > 0 && l.Peers["n2"].ProbeFailures > 0
	}, time.Minute, 10*time.Millisecond)
	return s
}

func TestMetricsPage(t *testing.T) {
	s := withAllMetrics(t)
	families, err := s.metrics.Gather()
	require.NoError(t, err)
	page := strings.ReplaceAll(metricsPageHead, "'", "`")
	var names, signatures []string
	for _, f := range families {
		if !strings.HasPrefix(f.GetName(), "leasecache_") {
			continue
		}
		var labels []string
		for _, l := range f.Metric[0].Label {
			labels = append(labels, l.GetName())
		}
		kind := strings.ToLower(f.GetType().String())
		page += fmt.Sprintf("| `%s` | %s | %s | %s |\n", f.GetName(), kind, strings.Join(labels, ", "), f.GetHelp())
		names, signatures = append(names, f.GetName()), append(signatures, strings.Join(append([]string{f.GetName(), kind}, labels...), " "))
	}
	read := func(path string) string {
		text, err := os.ReadFile(path)
		require.NoError(t, err)
		return string(text)
	}
	t.Run("is current", func(t *testing.T) {
		const path = "../../docs/reference/metrics.md"
		if *writeMetricsPage {
			require.NoError(t, os.WriteFile(path, []byte(page), 0o644))
		}
		require.Equal(t, page, read(path), "go test ./server/admin -run TestMetricsPage -write-metrics")
	})
	t.Run("has every metric", func(t *testing.T) {
		files, _ := desktop.Glob("*.go")
		for _, file := range files {
			for _, m := range regexp.MustCompile(`\bdesc\("(\w+)"`).FindAllStringSubmatch(read(file), -1) {
				require.Contains(t, names, "leasecache_"+m[1])
			}
		}
	})
	t.Run("keeps released names, types and labels", func(t *testing.T) { // a unit is part of the name
		require.Subset(t, signatures, strings.Split(strings.TrimSpace(read("testdata/released_metrics.txt")), "\n"))
	})
	t.Run("follows the conventions", func(t *testing.T) {
		problems, err := testutil.GatherAndLint(s.metrics, names...)
		require.NoError(t, err)
		require.Empty(t, problems)
	})
}

func TestExpiryOfCertificates(t *testing.T) {
	families, err := withAllMetrics(t).metrics.Gather()
	require.NoError(t, err)
	ends := map[string]float64{}
	for _, f := range families {
		for _, m := range f.Metric {
			if f.GetName() == "leasecache_certificate_expiry_timestamp_seconds" {
				ends[m.Label[0].GetValue()] = m.Gauge.GetValue()
			}
		}
	}
	require.Equal(t, map[string]float64{"node": 100, "ca": 200}, ends)
}
