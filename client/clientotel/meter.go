package clientotel

import (
	"context"
	"runtime"
	"slices"
	"sync"
	"time"
	"weak"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/internal/metrics"
)

// meter records the metrics.
type meter struct {
	common                                 []attribute.KeyValue
	requests, loads, updates, oldValuesAge metric.Float64Histogram
	reads, freshness                       metric.Int64Counter
	ofRequests, ofReads                    attributeSets
	firstRequest                           sync.Once
}

func newMeter(from metric.Meter, common []attribute.KeyValue) *meter {
	return &meter{
		common:       common,
		requests:     histogram(from, "db.client.operation.duration", "Duration of database client operations.", metrics.Requests),
		loads:        histogram(from, "leasecache.client.load.duration", "Calls of loaders.", metrics.Work),
		updates:      histogram(from, "leasecache.client.update.duration", "Updates, with all their attempts.", metrics.Work),
		oldValuesAge: histogram(from, "leasecache.client.old_value.age", "How long the cache had kept a value that differed from the database.", metrics.Age),
		reads:        counter(from, "leasecache.client.reads", "Keys read by Get and GetMulti, by the source of the result.", "{key}"),
		freshness:    counter(from, "leasecache.client.freshness.checks", "Hits compared with the database.", "{check}"),
	}
}

func histogram(from metric.Meter, name, description string, buckets []float64) metric.Float64Histogram {
	return made(from.Float64Histogram(name, metric.WithDescription(description), metric.WithUnit("s"), metric.WithExplicitBucketBoundaries(buckets...)))
}

func counter(from metric.Meter, name, description, unit string) metric.Int64Counter {
	return made(from.Int64Counter(name, metric.WithDescription(description), metric.WithUnit(unit)))
}

func made[T any](instrument T, err error) T {
	if err != nil {
		otel.Handle(err)
	}
	return instrument
}

func (m *meter) observer() client.Observer {
	return client.Observer{
		Request: func(ctx context.Context, e client.RequestEvent) {
			m.firstRequest.Do(func() { m.beginSeries(ctx) })
			failure := ""
			if e.Err != nil {
				failure = errorType(e.Err)
			}
			m.requests.Record(ctx, e.Duration.Seconds(), m.ofRequests.get([3]string{e.Command, e.Node, failure}, func() metric.MeasurementOption {
				return m.with(requestAttributes(&e)...)
			}))
		},
		Read: func(ctx context.Context, e client.ReadEvent) {
			m.reads.Add(ctx, int64(e.Keys), m.ofReads.get([3]string{e.Kind, e.Result.String()}, func() metric.MeasurementOption {
				return m.with(readAttributes(&e)...)
			}))
		},
		Load:   m.timed(m.loads, func(err error) attribute.KeyValue { return resultAttribute(metrics.Result(err)) }),
		Update: m.timed(m.updates, outcomeAttribute),
		Freshness: func(ctx context.Context, _ string, staleFor time.Duration) {
			m.freshness.Add(ctx, 1, m.with(resultAttribute(metrics.Freshness(staleFor))))
			if staleFor > 0 {
				m.oldValuesAge.Record(ctx, staleFor.Seconds(), m.with())
			}
		},
	}
}

// beginSeries lets an alert see the first old value as an increase. It waits for a request, because the meter provider would
// keep the series of a client that was never used.
func (m *meter) beginSeries(ctx context.Context) {
	m.freshness.Add(ctx, 0, m.with(resultAttribute(metrics.Freshness(time.Second))))
}

func (m *meter) with(attributes ...attribute.KeyValue) metric.MeasurementOption {
	return metric.WithAttributes(append(slices.Clip(m.common), attributes...)...)
}

// attributeSets keeps the attributes of frequent events, which cost more than the rest of a measurement.
type attributeSets struct {
	mu  sync.RWMutex
	all map[[3]string]metric.MeasurementOption
}

const maxSets = 1000 // the nodes of a cluster may keep changing their addresses

func (s *attributeSets) get(key [3]string, build func() metric.MeasurementOption) metric.MeasurementOption {
	s.mu.RLock()
	set := s.all[key]
	s.mu.RUnlock()
	if set == nil {
		set = build()
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.all == nil || len(s.all) == maxSets {
			s.all = make(map[[3]string]metric.MeasurementOption)
		}
		s.all[key] = set
	}
	return set
}

// timed returns the function for loads or updates, with an attribute for their error.
func (m *meter) timed(in metric.Float64Histogram, result func(error) attribute.KeyValue) func(context.Context, []string) (context.Context, func(error)) {
	return func(ctx context.Context, _ []string) (context.Context, func(error)) {
		began := time.Now()
		return ctx, func(err error) { in.Record(ctx, time.Since(began).Seconds(), m.with(result(err))) }
	}
}

// counters makes the counters that the client keeps itself. They end with the client: the meter provider, which may live
// longer, does not keep it in memory.
func (m *meter) counters(from metric.Meter, c *client.Client) {
	observed := weak.Make(c)
	var list []metric.Int64ObservableCounter
	var all []metric.Observable
	for _, counter := range metrics.Counters {
		in := made(from.Int64ObservableCounter("leasecache.client."+counter.Name, metric.WithDescription(counter.Help)))
		list, all = append(list, in), append(all, in)
	}
	var costs []metric.Float64ObservableCounter
	for _, counter := range metrics.CostCounters {
		in := made(from.Float64ObservableCounter("leasecache.client."+counter.Name, metric.WithDescription(counter.Help)))
		costs, all = append(costs, in), append(all, in)
	}
	callback := made(from.RegisterCallback(func(_ context.Context, o metric.Observer) error {
		c := observed.Value()
		if c == nil {
			return nil
		}
		stats := c.Stats()
		for i, counter := range metrics.CostCounters {
			for labels, value := range counter.Values(&stats) {
				var attributes []attribute.KeyValue
				for n, name := range counter.Labels {
					attributes = append(attributes, attribute.String("leasecache."+name, labels[n]))
				}
				o.ObserveFloat64(costs[i], value, m.with(attributes...))
			}
		}
		for i, counter := range metrics.Counters {
			for result, n := range counter.Values(&stats) {
				var attributes []attribute.KeyValue
				if counter.Label != "" {
					attributes = append(attributes, attribute.String("leasecache."+counter.Label, result))
				}
				o.ObserveInt64(list[i], int64(n), m.with(attributes...))
			}
		}
		return nil
	}, all...))
	if callback != nil {
		runtime.AddCleanup(c, func(r metric.Registration) { _ = r.Unregister() }, callback) // nobody waits for its error
	}
}
