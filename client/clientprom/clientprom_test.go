package clientprom_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/clientprom"
	"github.com/leasecache/leasecache/client/internal/scope"
	"github.com/leasecache/leasecache/internal/test/testnode"
)

func load(context.Context, string) (client.Value, error) { return client.Value{Data: []byte("v")}, nil }

// series returns all series, as name{label=value,…}: counters with their value, histograms and summaries with their
// count.
func series(t *testing.T, from prometheus.Gatherer) map[string]float64 {
	families, err := from.Gather()
	require.NoError(t, err)
	all := make(map[string]float64)
	for _, f := range families {
		for _, m := range f.Metric {
			labels := ""
			for _, l := range m.Label {
				labels += fmt.Sprintf("%s=%s,", l.GetName(), l.GetValue())
			}
			name := f.GetName() + "{" + labels + "}"
			switch {
			case m.Counter != nil:
				all[name] = m.Counter.GetValue()
			case m.Histogram != nil:
				all[name] = float64(m.Histogram.GetSampleCount())
			case m.Summary != nil:
				all[name] = float64(m.Summary.GetSampleCount())
			}
		}
	}
	return all
}

func TestMetrics(t *testing.T) {
	c := testnode.Start(t).Client(t)
	reg := prometheus.NewPedanticRegistry()
	reg.MustRegister(clientprom.New(c))
	ctx := t.Context()
	for range 3 {
		_, err := c.Get(ctx, "k", load, client.WithKind("product"))
		require.NoError(t, err)
	}
	_, err := c.Get(ctx, "gone", func(context.Context, string) (client.Value, error) { return client.Value{}, errors.New("down") })
	require.Error(t, err)
	require.NoError(t, c.Update(ctx, []string{"k"}, func(ctx context.Context, _ client.Intents) error {
		scope.Of(ctx).NoteFenceWait(2 * time.Second)
		return nil
	}))
	require.NoError(t, c.Invalidate(ctx, "k"))
	cluster, err := c.Cluster(ctx)
	require.NoError(t, err)
	require.NotEmpty(t, cluster.ID)

	all := series(t, reg)
	for name, want := range map[string]float64{
		"reads_total{kind=product,result=hit,}":       2,
		"reads_total{kind=product,result=loaded,}":    1,
		"reads_total{kind=,result=failed,}":           1,
		"request_duration_seconds{command=lg,}":       4,
		"request_duration_seconds{command=ls,}":       1,
		"request_duration_seconds{command=lw,}":       1,
		"load_duration_seconds{result=ok,}":           1,
		"load_duration_seconds{result=error,}":        1,
		"update_duration_seconds{outcome=committed,}": 1,
		"fills_total{result=stored,}":                 1,
		"fences_total{result=ok,}":                    0,
		"freshness_checks_total{result=stale,}":       0,
		"invalidations_total{}":                       1,
		"left_stale_keys_total{}":                     0,
		"fence_wait_seconds_total{}":                  2,
		"dial_errors_total{}":                         0,
	} {
		got, there := all["leasecache_client_"+name]
		require.True(t, there, "%s is missing in %v", name, all)
		require.Equal(t, want, got, name)
	}
	found, err := testutil.GatherAndLint(reg)
	require.NoError(t, err)
	require.Empty(t, found)
}

func TestSeveralClients(t *testing.T) {
	reg := prometheus.NewPedanticRegistry()
	for _, name := range []string{"orders", "users"} {
		c := testnode.Start(t).Client(t)
		prometheus.WrapRegistererWith(prometheus.Labels{"cache": name}, reg).MustRegister(clientprom.New(c))
		_, err := c.Get(t.Context(), "k", load)
		require.NoError(t, err)
	}
	all := series(t, reg)
	for _, name := range []string{"orders", "users"} {
		require.Equal(t, 1., all["leasecache_client_reads_total{cache="+name+",kind=,result=loaded,}"])
		require.Equal(t, 1., all["leasecache_client_fills_total{cache="+name+",result=stored,}"])
	}
}

func TestFreshness(t *testing.T) {
	c := testnode.Start(t).Client(t)
	reg := prometheus.NewPedanticRegistry()
	reg.MustRegister(clientprom.New(c))
	c.CheckFreshness(client.FreshnessOptions{Share: 1, Pause: time.Nanosecond, Grace: -1})
	has := func(name string) func() bool {
		return func() bool {
			_, err := c.Get(t.Context(), "k", load)
			return err == nil && series(t, reg)["leasecache_client_"+name] > 0
		}
	}
	require.Eventually(t, has("freshness_checks_total{result=fresh,}"), time.Minute, time.Millisecond)
	require.Zero(t, series(t, reg)["leasecache_client_freshness_checks_total{result=stale,}"])

	newer := func(context.Context, string) (client.Value, error) { return client.Value{Data: []byte("v2")}, nil }
	require.Eventually(t, func() bool {
		_, err := c.Get(t.Context(), "k", newer)
		return err == nil && series(t, reg)["leasecache_client_freshness_checks_total{result=stale,}"] > 0
	}, time.Minute, time.Millisecond)
	require.Eventually(t, has("old_value_age_seconds{}"), time.Minute, time.Millisecond)
}

func TestTheManualNamesOnlyRealMetrics(t *testing.T) {
	page, err := os.ReadFile("../../docs/client/monitoring.md")
	require.NoError(t, err)
	c, err := client.New(client.Options{Addr: "127.0.0.1:0"}) // never connects
	require.NoError(t, err)
	descs := make(chan *prometheus.Desc, 100)
	clientprom.New(c).Describe(descs)
	close(descs)
	var all string
	for d := range descs {
		all += d.String()
	}
	named := regexp.MustCompile(`(\w+_(?:total|seconds))\b`).FindAllString(strings.ReplaceAll(string(page), "_count", ""), -1)
	require.NotEmpty(t, named)
	for _, name := range named {
		require.Contains(t, all, `"leasecache_client_`+name+`"`)
	}
	require.NoError(t, c.Close())
}

// TestKindsFromData: whatever a program takes as the name of a kind, reads go on, and the number of series has an end.
func TestKindsFromData(t *testing.T) {
	c := testnode.Start(t).Client(t)
	reg := prometheus.NewPedanticRegistry()
	reg.MustRegister(clientprom.New(c))
	read := func(kind string) {
		_, err := c.Get(t.Context(), "k", load, client.WithKind(kind))
		require.NoError(t, err)
	}
	read("caf\xe9")
	read("caf\xe9")
	require.Equal(t, 1., series(t, reg)["leasecache_client_reads_total{kind=caf\uFFFD,result=hit,}"])
	require.Equal(t, 1., series(t, reg)["leasecache_client_misses_total{cause=absent,kind=caf\uFFFD,}"])
	for i := range 2000 {
		read(fmt.Sprint("user ", i))
	}
	require.Less(t, len(series(t, reg)), 1000)
	require.Greater(t, series(t, reg)["leasecache_client_reads_total{kind=other,result=hit,}"], 1000.)
}
