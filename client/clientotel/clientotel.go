// Package clientotel exports the spans and metrics of a Leasecache client to OpenTelemetry:
//
//	clientotel.Observe(c, clientotel.Options{})
//
// Requests follow the semantic conventions for database clients. Besides a span for each request, there are "leasecache get" for a
// read that the cache could not answer, "leasecache load" around a loader, and "leasecache update" around an update.
// The metrics are those of package clientprom, with names that begin with "leasecache.client.".
package clientotel

import (
	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"
	"go.opentelemetry.io/otel/trace"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/internal/retain"
)

// Options are the options of Observe. The default of each option is in brackets.
type Options struct {
	TracerProvider trace.TracerProvider // [the global one]
	MeterProvider  metric.MeterProvider // [the global one]
	// Attributes are added to all spans and metrics [none]. A program with several clients needs them, to
	// tell the clients apart.
	Attributes []attribute.KeyValue
	// Keys adds the names of keys to the spans of loads and updates [false, as they may be personal data].
	Keys bool
}

const scope = "github.com/leasecache/leasecache/client/clientotel"

// Observe adds the spans and metrics of a client. Call it once for a client. An error of the meter provider goes to
// OpenTelemetry's error handler.
func Observe(c *client.Client, o Options) {
	if o.TracerProvider == nil {
		o.TracerProvider = otel.GetTracerProvider()
	}
	if o.MeterProvider == nil {
		o.MeterProvider = otel.GetMeterProvider()
	}
	o.Attributes = retain.Value(o.Attributes)
	t := &tracer{Tracer: o.TracerProvider.Tracer(scope), common: o.Attributes, keys: o.Keys}
	c.Observe(t.observer())
	from := o.MeterProvider.Meter(scope)
	m := newMeter(from, o.Attributes)
	m.counters(from, c)
	c.Observe(m.observer())
}
