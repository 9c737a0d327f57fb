//go:build !race

package system

import (
	"context"
	"encoding/json"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/internal/test/process"
	"github.com/leasecache/leasecache/server/admin/api"
)

// incident is a cluster with a problem of docs/runbook.md. Its test checks that the cluster copes, and that a person on call can see
// the cause. Diagnoses depend on rates and latencies, which the race detector distorts.
type incident struct {
	*process.Cluster
	t *testing.T
}

func newIncident(t *testing.T, nodes ...process.Options) *incident {
	process.Binary(t, "leasectl") // a build in the middle could outlast a lease
	in := &incident{process.StartCluster(t, nodes...), t}
	in.AwaitEven()
	return in
}

func onLoopback(nodes int, flags ...string) []process.Options {
	return slices.Repeat([]process.Options{{Flags: faultFlags(flags...)}}, nodes)
}

func (in *incident) client() *client.Client {
	c, err := client.New(client.Options{
		Addr: in.Listen(0), RequireCache: true, Lease: time.Minute, MaxWait: time.Minute,
		DialTimeout: patience, RequestTimeout: patience, StallTimeout: patience,
	})
	require.NoError(in.t, err)
	in.t.Cleanup(func() { _ = c.Close() })
	return c
}

// sum returns a metric of the whole cluster.
func (in *incident) sum(name string) (sum float64) {
	for _, p := range in.Nodes {
		sum += metric(in.t, p, "leasecache_"+name)
	}
	return sum
}

// leasectl returns the standard output and the exit code of a command for a node.
func (in *incident) leasectl(node int, args ...string) (string, int) {
	cmd := exec.CommandContext(in.t.Context(), process.Binary(in.t, "leasectl"), append(args, "--server", in.Nodes[node].Admin, "--timeout", patience.String())...)
	cmd.Stderr = in.t.Output()
	out, err := cmd.Output()
	require.NotNil(in.t, cmd.ProcessState, "%v", err)
	return string(out), cmd.ProcessState.ExitCode()
}

// await is Cluster.Await for a condition that takes CPU time, or needs traffic between two looks.
func (in *incident) await(what string, done func() error) {
	in.t.Helper()
	pace := time.Tick(250 * time.Millisecond)
	in.Await(what, func() error { <-pace; return done() })
}

// awaitFinding waits until leasectl doctor reports a problem with some text.
func (in *incident) awaitFinding(node int, check, text string) {
	in.t.Helper()
	in.await("doctor reports "+check+" with "+text, func() error {
		var report struct{ Findings []api.Finding }
		out, _ := in.leasectl(node, "doctor", "-o", "json")
		require.NoError(in.t, json.Unmarshal([]byte(out), &report))
		for _, f := range report.Findings {
			if f.Check == check && strings.Contains(f.Problem, text) {
				in.t.Log(f.Problem)
				return nil
			}
		}
		return fmt.Errorf("%+v", report.Findings)
	})
}

// awaitHitRate waits until the metrics show a hit rate in a range, over at least 200 reads.
func (in *incident) awaitHitRate(least, most float64) {
	in.t.Helper()
	read := func() (hits, misses float64) {
		return in.sum(`reads_total{result="hit"}`), in.sum(`reads_total{result="miss"}`)
	}
	hits, misses := read()
	in.await(fmt.Sprintf("a hit rate from %v to %v", least, most), func() error {
		h, m := read()
		reads := h - hits + m - misses
		if reads < 200 {
			return fmt.Errorf("only %v reads", reads)
		}
		rate := (h - hits) / reads
		if hits, misses = h, m; rate < least || rate > most {
			return fmt.Errorf("it is %.2f", rate)
		}
		return nil
	})
}

// awaitFills waits until a client has filled n values. A busy machine may take long, as long as the number rises.
func (in *incident) awaitFills(c *client.Client, n uint64) {
	in.t.Helper()
	for fills := c.Stats().Fills; fills < n; fills = c.Stats().Fills {
		require.Eventually(in.t, func() bool { return c.Stats().Fills > fills }, patience, 20*time.Millisecond, "%d of %d fills", fills, n)
	}
}

// keepReading reads up to 4000 keys a second until the test ends. No read may fail or return the value of another key.
func (in *incident) keepReading(size int, next func() int) *client.Client {
	c, ended := in.client(), make(chan error, 1)
	value := func(key string) string { return fmt.Sprintf("%-*s", size, key) }
	load := func(_ context.Context, keys []string) (map[string]client.Value, error) {
		values := make(map[string]client.Value)
		for _, key := range keys {
			values[key] = client.Value{Data: []byte(value(key))}
		}
		return values, nil
	}
	read := func() error {
		keys := make([]string, 80)
		for i := range keys {
			keys[i] = fmt.Sprint("product:", next())
		}
		got, err := c.GetMulti(context.Background(), keys, load)
		for _, key := range keys {
			if err == nil && string(got[key].Value.Data) != value(key) {
				return fmt.Errorf("%s has %.20q", key, got[key].Value.Data)
			}
		}
		return err
	}
	go func() {
		var err error
		for pace := time.Tick(20 * time.Millisecond); err == nil && in.t.Context().Err() == nil; <-pace {
			err = read()
		}
		ended <- err
	}()
	in.t.Cleanup(func() {
		require.NoError(in.t, <-ended)
		in.t.Logf("the reader: %+v", c.Stats())
	})
	return c
}
