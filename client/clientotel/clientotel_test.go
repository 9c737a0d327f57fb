package clientotel_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"runtime"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	sdkmetric "go.opentelemetry.io/otel/sdk/metric"
	"go.opentelemetry.io/otel/sdk/metric/metricdata"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	"go.opentelemetry.io/otel/trace"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/clientotel"
	"github.com/leasecache/leasecache/internal/test/testnode"
)

// setup is an observed client with its server.
type setup struct {
	c      *client.Client
	addr   string
	tracer trace.Tracer // of the program
	ended  *tracetest.SpanRecorder
	reader *sdkmetric.ManualReader
}

func newSetup(t *testing.T, o clientotel.Options) *setup {
	n := testnode.Start(t)
	s := &setup{c: n.Client(t), addr: n.Addr, ended: tracetest.NewSpanRecorder(), reader: sdkmetric.NewManualReader()}
	spans := sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(s.ended))
	s.tracer = spans.Tracer("program")
	o.TracerProvider, o.MeterProvider = spans, sdkmetric.NewMeterProvider(sdkmetric.WithReader(s.reader))
	clientotel.Observe(s.c, o)
	return s
}

// spans runs fn inside a span, and returns the others by name.
func (s *setup) spans(fn func(ctx context.Context)) map[string]sdktrace.ReadOnlySpan {
	ctx, program := s.tracer.Start(context.Background(), "program")
	fn(ctx)
	program.End()
	all := make(map[string]sdktrace.ReadOnlySpan)
	for _, span := range s.ended.Ended() {
		all[span.Name()] = span
	}
	return all
}

func attributes(list []attribute.KeyValue) map[string]any {
	all := make(map[string]any)
	for _, kv := range list {
		all[string(kv.Key)] = kv.Value.AsInterface()
	}
	return all
}

func load(context.Context, string) (client.Value, error) { return client.Value{Data: []byte("v")}, nil }

func TestSpans(t *testing.T) {
	s := newSetup(t, clientotel.Options{Attributes: []attribute.KeyValue{attribute.String("cache", "orders")}})
	all := s.spans(func(ctx context.Context) {
		_, err := s.c.Get(ctx, "user:alice", func(ctx context.Context, _ string) (client.Value, error) {
			_, query := s.tracer.Start(ctx, "SELECT")
			defer query.End()
			return client.Value{}, nil
		}, client.WithKind("user"))
		require.NoError(t, err)
		require.NoError(t, s.c.Update(ctx, []string{"user:alice"}, func(ctx context.Context, _ client.Intents) error {
			_, query := s.tracer.Start(ctx, "UPDATE")
			defer query.End()
			return nil
		}))
	})
	host, port, err := net.SplitHostPort(s.addr)
	require.NoError(t, err)
	number, err := strconv.Atoi(port)
	require.NoError(t, err)
	lg := all["lg "+s.addr]
	require.Equal(t, trace.SpanKindClient, lg.SpanKind())
	require.Equal(t, map[string]any{
		"cache": "orders", "db.system.name": "leasecache", "db.operation.name": "lg", "server.address": host, "server.port": int64(number),
	}, attributes(lg.Attributes()))
	require.Equal(t, map[string]any{"cache": "orders", "leasecache.result": "loaded", "leasecache.kind": "user", "leasecache.cause": "absent", "leasecache.keys": int64(1)},
		attributes(all["leasecache get"].Attributes()))
	require.Equal(t, map[string]any{"cache": "orders", "leasecache.outcome": "committed", "leasecache.keys": int64(1)},
		attributes(all["leasecache update"].Attributes()))
	for child, parent := range map[string]string{
		"lg " + s.addr: "program", "leasecache get": "program", "leasecache load": "program", "SELECT": "leasecache load",
		"ls " + s.addr: "program", "leasecache update": "program", "lw " + s.addr: "leasecache update", "UPDATE": "leasecache update",
		"lc " + s.addr: "leasecache update",
	} {
		require.Contains(t, all, child)
		require.Equal(t, all[parent].SpanContext().SpanID(), all[child].Parent().SpanID(), child)
		require.False(t, all[child].StartTime().Before(all[parent].StartTime().Add(-time.Millisecond)), child)
	}
}

// TestSpansHaveNoKeys: neither the names of keys nor the errors of loaders, which may have them.
func TestSpansHaveNoKeys(t *testing.T) {
	for _, keys := range []bool{false, true} {
		s := newSetup(t, clientotel.Options{Keys: keys})
		all := s.spans(func(ctx context.Context) {
			_, err := s.c.Get(ctx, "user:alice", func(_ context.Context, key string) (client.Value, error) {
				return client.Value{}, errors.New("no connection for " + key)
			})
			require.Error(t, err)
		})
		failed := all["leasecache load"]
		require.Equal(t, codes.Error, failed.Status().Code)
		require.Equal(t, "*errors.errorString", attributes(failed.Attributes())["error.type"])
		require.Equal(t, codes.Error, all["leasecache get"].Status().Code)
		if keys {
			require.Equal(t, "no connection for user:alice", failed.Status().Description)
			require.Equal(t, []string{"user:alice"}, attributes(failed.Attributes())["leasecache.key"])
			continue
		}
		for name, span := range all {
			require.NotContains(t, name, "alice")
			require.NotContains(t, span.Status().Description, "alice")
			for key, value := range attributes(span.Attributes()) {
				require.NotContains(t, fmt.Sprint(value), "alice", key)
			}
			require.Empty(t, span.Events())
		}
	}
}

// TestNoSpansWithoutATrace: requests that no recorded span surrounds would each be a trace of its own.
func TestNoSpansWithoutATrace(t *testing.T) {
	s := newSetup(t, clientotel.Options{})
	_, err := s.c.Get(t.Context(), "k", load)
	require.NoError(t, err)
	require.NoError(t, s.c.Update(t.Context(), []string{"k"}, func(context.Context, client.Intents) error { return nil }))
	require.Empty(t, s.ended.Started())
}

func TestABatchIsOneSpan(t *testing.T) {
	s := newSetup(t, clientotel.Options{})
	all := s.spans(func(ctx context.Context) { require.NoError(t, s.c.Invalidate(ctx, "a", "b", "c")) })
	var names []string
	for _, span := range s.ended.Ended() {
		names = append(names, span.Name())
	}
	require.Equal(t, []string{"BATCH ld " + s.addr, "program"}, names)
	require.Equal(t, int64(3), attributes(all["BATCH ld "+s.addr].Attributes())["db.operation.batch.size"])
}

// metrics returns the sums and counts of all metrics, by name and the attributes in the order of their names.
func (s *setup) metrics(t *testing.T) map[string]float64 {
	var data metricdata.ResourceMetrics
	require.NoError(t, s.reader.Collect(t.Context(), &data))
	all := make(map[string]float64)
	for _, scope := range data.ScopeMetrics {
		for _, m := range scope.Metrics {
			switch d := m.Data.(type) {
			case metricdata.Sum[int64]:
				require.True(t, d.IsMonotonic)
				for _, p := range d.DataPoints {
					all[m.Name+" "+p.Attributes.Encoded(attribute.DefaultEncoder())] = float64(p.Value)
				}
			case metricdata.Sum[float64]:
				for _, p := range d.DataPoints {
					all[m.Name+" "+p.Attributes.Encoded(attribute.DefaultEncoder())] = p.Value
				}
			case metricdata.Histogram[float64]:
				require.Equal(t, "s", m.Unit)
				for _, p := range d.DataPoints {
					all[m.Name+" "+p.Attributes.Encoded(attribute.DefaultEncoder())] = float64(p.Count)
				}
			default:
				t.Errorf("%s is a %T", m.Name, d)
			}
		}
	}
	return all
}

func TestMetrics(t *testing.T) {
	s := newSetup(t, clientotel.Options{Attributes: []attribute.KeyValue{attribute.String("cache", "orders")}})
	ctx := t.Context()
	for range 3 {
		_, err := s.c.Get(ctx, "k", load, client.WithKind("product"))
		require.NoError(t, err)
	}
	require.NoError(t, s.c.Update(ctx, []string{"k"}, func(context.Context, client.Intents) error { return nil }))
	host, port, err := net.SplitHostPort(s.addr)
	require.NoError(t, err)
	all := s.metrics(t)
	for name, want := range map[string]float64{
		"db.client.operation.duration cache=orders,db.operation.name=lg,db.system.name=leasecache,server.address=" + host + ",server.port=" + port: 3,
		"leasecache.client.reads cache=orders,leasecache.kind=product,leasecache.result=hit":                                                       2,
		"leasecache.client.reads cache=orders,leasecache.kind=product,leasecache.result=loaded":                                                    1,
		"leasecache.client.misses cache=orders,leasecache.cause=absent,leasecache.kind=product":                                                    1,
		"leasecache.client.load.duration cache=orders,leasecache.result=ok":                                                                        1,
		"leasecache.client.update.duration cache=orders,leasecache.outcome=committed":                                                              1,
		"leasecache.client.fills cache=orders,leasecache.result=stored":                                                                            1,
		"leasecache.client.freshness.checks cache=orders,leasecache.result=stale":                                                                  0, // an alert needs these two before their first event
		"leasecache.client.left_stale_keys cache=orders":                                                                                           0,
		"leasecache.client.dial_errors cache=orders":                                                                                               0,
	} {
		got, there := all[name]
		require.True(t, there, "%s is missing in %v", name, all)
		require.Equal(t, want, got, name)
	}
}

func TestFreshness(t *testing.T) {
	s := newSetup(t, clientotel.Options{})
	s.c.CheckFreshness(client.FreshnessOptions{Share: 1, Pause: time.Nanosecond, Grace: -1})
	_, err := s.c.Get(t.Context(), "k", load)
	require.NoError(t, err)
	newer := func(context.Context, string) (client.Value, error) { return client.Value{Data: []byte("v2")}, nil }
	require.Eventually(t, func() bool {
		_, err := s.c.Get(t.Context(), "k", newer)
		return err == nil && s.metrics(t)["leasecache.client.freshness.checks leasecache.result=stale"] > 0
	}, time.Minute, time.Millisecond)
	require.Eventually(t, func() bool { return s.metrics(t)["leasecache.client.old_value.age "] > 0 }, time.Minute, time.Millisecond)
}

// TestTextThatIsNotUTF8: an exporter would drop all spans or metrics that it was to send with it.
func TestTextThatIsNotUTF8(t *testing.T) {
	s := newSetup(t, clientotel.Options{Keys: true})
	all := s.spans(func(ctx context.Context) {
		_, err := s.c.Get(ctx, "k\xff", func(_ context.Context, key string) (client.Value, error) {
			return client.Value{}, errors.New("no " + key)
		}, client.WithKind("caf\xe9"))
		require.Error(t, err)
	})
	require.Equal(t, []string{"k\uFFFD"}, attributes(all["leasecache load"].Attributes())["leasecache.key"])
	require.Equal(t, "no k\uFFFD", all["leasecache load"].Status().Description)
	require.Equal(t, "caf\uFFFD", attributes(all["leasecache get"].Attributes())["leasecache.kind"])
	require.Contains(t, s.metrics(t), "leasecache.client.reads leasecache.kind=caf\uFFFD,leasecache.result=failed")
}

// TestClosedClientIsForgotten by the meter provider of the program.
func TestClosedClientIsForgotten(t *testing.T) {
	s := &setup{reader: sdkmetric.NewManualReader()}
	provider := sdkmetric.NewMeterProvider(sdkmetric.WithReader(s.reader))
	closed := make(chan struct{})
	observed := func() {
		c, err := client.New(client.Options{Addr: "127.0.0.1:0"}) // never connects
		require.NoError(t, err)
		runtime.AddCleanup(c, func(closed chan struct{}) { close(closed) }, closed)
		clientotel.Observe(c, clientotel.Options{MeterProvider: provider})
		require.Contains(t, s.metrics(t), "leasecache.client.dials ")
		require.NoError(t, c.Close())
	}
	observed()
	require.Eventually(t, func() bool {
		runtime.GC()
		select {
		case <-closed:
			return len(s.metrics(t)) == 0
		default:
			return false
		}
	}, time.Minute, time.Millisecond)
}
