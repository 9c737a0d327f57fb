package monitoring

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"github.com/stretchr/testify/require"
	sdkmetric "go.opentelemetry.io/otel/sdk/metric"
	"go.opentelemetry.io/otel/sdk/metric/metricdata"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/clientotel"
	"github.com/leasecache/leasecache/client/clientprom"
	"github.com/leasecache/leasecache/internal/test/process"
)

// A rule with a wrong name or label never fires, and its unit test may have the same mistake.
func TestMetricsExist(t *testing.T) {
	process.NeedsCluster(t)
	ca := process.NewCA(t)
	c := process.StartCluster(t,
		process.Options{TLS: ca, Flags: []string{"--shards", "4", "--disk", t.TempDir(), "--disk-size", "64MiB"}},
		process.Options{TLS: ca, Flags: []string{"--shards", "4"}},
	)
	c.AwaitEven()
	out, err := exec.CommandContext(t.Context(), process.Binary(t, "leasectl"), "--server", c.Nodes[0].Admin, "--tls-dir", ca.Admin, "--timeout", "1m",
		"bench", "--duration", "500ms", "--rate", "10000", "--keys", "20", "--invalidations", "0.2").CombinedOutput()
	require.NoError(t, err, "%s", out)

	used := read(t, "monitoring/alerts.yml") + read(t, "runbook.md") + strings.Join(grafanaQueries(t), "\n")
	wanted, ofClient := wantedSeries(t, used), clientMetrics(t)+otelCounters(t)
	web := &http.Client{Transport: &http.Transport{TLSClientConfig: ca.Config(ca.Admin), DisableKeepAlives: true}, Timeout: time.Minute}
	mapping := `{"namespace": "shop/", "rules": "r", "database": "d", "prefixes": ["shop/product:"]}`
	installed, err := web.Post("https://"+c.Nodes[0].Admin+"/api/v1/follow", "application/json", strings.NewReader(mapping))
	require.NoError(t, err)
	defer installed.Body.Close()
	require.Equal(t, http.StatusOK, installed.StatusCode)
	c.Await("the node has all series", func() error {
		res, err := web.Get("https://" + c.Nodes[0].Admin + "/metrics")
		require.NoError(t, err)
		defer res.Body.Close()
		ofNode, err := io.ReadAll(res.Body)
		require.NoError(t, err)
		exposed := string(ofNode) + ofClient
		wanted = slices.DeleteFunc(wanted, func(expr string) bool { return regexp.MustCompile("(?m)" + expr).MatchString(exposed) })
		if len(wanted) > 0 {
			return fmt.Errorf("nothing matches %q", wanted)
		}
		return nil
	})
}

// wantedSeries returns a regular expression for each metric in a text, and for each value of a label that it selects.
func wantedSeries(t *testing.T, text string) (exprs []string) {
	matcher := regexp.MustCompile(`(\w+)=~?"([^"]*)"`)
	for _, selector := range matches(t, `[^:\w]((?:leasecache|process)_\w+)(\{[^}]*\})?`, text) {
		exprs = append(exprs, "^"+selector[1]+"[ {]")
		for _, label := range matcher.FindAllStringSubmatch(selector[2], -1) {
			if label[1] == "job" { // Prometheus adds it
				continue
			}
			for value := range strings.SplitSeq(label[2], "|") {
				exprs = append(exprs, fmt.Sprintf(`^%s\{.*\b%s=%q`, selector[1], label[1], value))
			}
		}
	}
	return exprs
}

func clientMetrics(t *testing.T) string {
	c, err := client.New(client.Options{Addr: process.ReserveAddr(t)})
	require.NoError(t, err)
	defer c.Close()
	registry, page := prometheus.NewRegistry(), httptest.NewRecorder()
	registry.MustRegister(clientprom.New(c))
	promhttp.HandlerFor(registry, promhttp.HandlerOpts{}).ServeHTTP(page, httptest.NewRequest(http.MethodGet, "/", nil))
	return page.Body.String()
}

// otelCounters returns the counters of clientotel after a client's first request, as OpenTelemetry's exporter for Prometheus names them.
func otelCounters(t *testing.T) string {
	c, err := client.New(client.Options{Addr: process.Start(t, process.Options{}).Listen, RequestTimeout: time.Minute})
	require.NoError(t, err)
	defer c.Close()
	reader := sdkmetric.NewManualReader()
	clientotel.Observe(c, clientotel.Options{MeterProvider: sdkmetric.NewMeterProvider(sdkmetric.WithReader(reader))})
	require.NoError(t, c.Invalidate(t.Context(), "k"))
	var data metricdata.ResourceMetrics
	require.NoError(t, reader.Collect(t.Context(), &data))
	var page strings.Builder
	for _, m := range data.ScopeMetrics[0].Metrics {
		counter, _ := m.Data.(metricdata.Sum[int64])
		for _, point := range counter.DataPoints {
			var labels []string
			for _, a := range point.Attributes.ToSlice() {
				labels = append(labels, fmt.Sprintf("%s=%q", a.Key, a.Value.String()))
			}
			fmt.Fprintf(&page, "%s_total{%s} %d\n", m.Name, strings.Join(labels, ","), point.Value)
		}
	}
	return strings.ReplaceAll(page.String(), ".", "_")
}
