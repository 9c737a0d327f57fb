// Package clientprom exports the metrics of a Leasecache client to Prometheus:
//
//	prometheus.MustRegister(clientprom.New(c))
//
// A program with several clients gives each a label:
//
//	orders := prometheus.WrapRegistererWith(prometheus.Labels{"cache": "orders"}, prometheus.DefaultRegisterer)
//	orders.MustRegister(clientprom.New(c))
//
// The names of the metrics begin with leasecache_client_, and each has a help text. These are their labels:
//
//   - kind is the name of the typed cache, or the name given to client.WithKind. After 500 different names, further ones are "other".
//   - command is a command of the protocol, or one of the two other names that [client.RequestEvent] describes.
//   - cause is a [client.MissCause] for a miss, and part is [client.ReadEvent.Part].
//   - outcome is a [client.UpdateOutcome].
//   - result is a [client.ReadResult] for a read, and "ok" or "error" for a request. For a fill it is "stored", or the reason why the
//     cache rejected it. For a check of freshness it is "fresh" or "stale".
package clientprom

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/internal/metrics"
)

const prefix = "leasecache_client_"

// New returns a collector for the metrics of a client. Call it once for a client, as it adds an observer.
func New(c *client.Client) prometheus.Collector {
	m := &collector{
		c:         c,
		known:     knownLabels{most: maxNodes},
		kinds:     knownLabels{most: maxKinds},
		requests:  histogram("request_duration_seconds", "Requests to the cache, by command.", metrics.Requests, "command"),
		loads:     histogram("load_duration_seconds", "Calls of loaders.", metrics.Work, "result"),
		updates:   histogram("update_duration_seconds", "Updates, with all their attempts.", metrics.Work, "outcome"),
		age:       histogram("old_value_age_seconds", "How long the cache had kept a value that differed from the database.", metrics.Age),
		reads:     counter("reads_total", "Keys read by Get and GetMulti, by the source of the result.", "kind", "result"),
		freshness: counter("freshness_checks_total", "Hits compared with the database.", "result"),
		nodes: prometheus.NewSummaryVec(prometheus.SummaryOpts{
			Name: prefix + "node_request_duration_seconds", Help: "Requests to the cache, by node. Waits for the loads of other clients do not count.",
		}, []string{"node", "result"}),
	}
	for _, counter := range metrics.Counters {
		var labels []string
		if counter.Label != "" {
			labels = []string{counter.Label}
		}
		m.counters = append(m.counters, prometheus.NewDesc(prefix+counter.Name+"_total", counter.Help, labels, nil))
	}
	for _, counter := range metrics.CostCounters {
		m.costs = append(m.costs, prometheus.NewDesc(prefix+counter.Name+"_total", counter.Help, counter.Labels, nil))
	}
	for _, staleFor := range []time.Duration{0, 1} {
		m.freshness.WithLabelValues(metrics.Freshness(staleFor)) // begins at 0, so that an alert sees the first old value
	}
	c.Observe(client.Observer{Request: m.request, Read: m.read, Load: m.load, Update: m.update, Freshness: m.compared})
	return m
}

func histogram(name, help string, buckets []float64, labels ...string) *prometheus.HistogramVec {
	return prometheus.NewHistogramVec(prometheus.HistogramOpts{Name: prefix + name, Help: help, Buckets: buckets}, labels)
}

func counter(name, help string, labels ...string) *prometheus.CounterVec {
	return prometheus.NewCounterVec(prometheus.CounterOpts{Name: prefix + name, Help: help}, labels)
}

type collector struct {
	c                             *client.Client
	requests, loads, updates, age *prometheus.HistogramVec
	reads, freshness              *prometheus.CounterVec
	nodes                         *prometheus.SummaryVec
	known, kinds                  knownLabels
	counters                      []*prometheus.Desc // like metrics.Counters
	costs                         []*prometheus.Desc // like metrics.CostCounters
}

func (m *collector) vectors() []prometheus.Collector {
	return []prometheus.Collector{m.requests, m.nodes, m.reads, m.loads, m.updates, m.freshness, m.age}
}

// Describe implements prometheus.Collector.
func (m *collector) Describe(out chan<- *prometheus.Desc) {
	for _, v := range m.vectors() {
		v.Describe(out)
	}
	for _, d := range slices.Concat(m.counters, m.costs) {
		out <- d
	}
}

// Collect implements prometheus.Collector.
func (m *collector) Collect(out chan<- prometheus.Metric) {
	for _, v := range m.vectors() {
		v.Collect(out)
	}
	stats := m.c.Stats()
	for i, counter := range metrics.CostCounters {
		for labels, value := range counter.Values(&stats) {
			out <- prometheus.MustNewConstMetric(m.costs[i], prometheus.CounterValue, value, labels[:len(counter.Labels)]...)
		}
	}
	for i, counter := range metrics.Counters {
		for result, n := range counter.Values(&stats) {
			var labels []string
			if counter.Label != "" {
				labels = []string{result}
			}
			out <- prometheus.MustNewConstMetric(m.counters[i], prometheus.CounterValue, float64(n), labels...)
		}
	}
}

func (m *collector) request(_ context.Context, e client.RequestEvent) {
	took := e.Duration.Seconds()
	m.requests.WithLabelValues(e.Command).Observe(took)
	if e.Command != metrics.Wait {
		m.nodes.WithLabelValues(m.known.label(e.Node), metrics.Result(e.Err)).Observe(took)
	}
}

func (m *collector) read(_ context.Context, e client.ReadEvent) {
	m.reads.WithLabelValues(m.kinds.label(e.Kind), e.Result.String()).Add(float64(e.Keys))
}

func (m *collector) load(ctx context.Context, _ []string) (context.Context, func(error)) {
	began := time.Now()
	return ctx, func(err error) {
		m.loads.WithLabelValues(metrics.Result(err)).Observe(time.Since(began).Seconds())
	}
}

func (m *collector) update(ctx context.Context, _ []string) (context.Context, func(error)) {
	began := time.Now()
	return ctx, func(err error) {
		m.updates.WithLabelValues(client.OutcomeOf(err).String()).Observe(time.Since(began).Seconds())
	}
}

func (m *collector) compared(_ context.Context, _ string, staleFor time.Duration) {
	m.freshness.WithLabelValues(metrics.Freshness(staleFor)).Inc()
	if staleFor > 0 {
		m.age.WithLabelValues().Observe(staleFor.Seconds())
	}
}

// knownLabels limits the values of a label, each of which has a series forever. The nodes of a cluster may keep changing
// their addresses, and a program may make the names of its kinds from its data.
type knownLabels struct {
	most int
	mu   sync.RWMutex
	all  map[string]string // by the text of the program
}

const (
	maxNodes = 50
	maxKinds = 500
)

func (k *knownLabels) label(text string) string {
	k.mu.RLock()
	label, known := k.all[text]
	k.mu.RUnlock()
	if known {
		return label
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if _, known := k.all[text]; !known && len(k.all) == k.most {
		return "other"
	}
	if k.all == nil {
		k.all = make(map[string]string)
	}
	label = metrics.Text(text)
	k.all[text] = label
	return label
}
