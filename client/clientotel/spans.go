package clientotel

import (
	"context"
	"fmt"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/trace"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/internal/metrics"
)

// tracer makes spans below those that are recorded, and no traces of its own: the client also sends requests that
// belong to no caller.
type tracer struct {
	trace.Tracer
	common []attribute.KeyValue
	keys   bool
}

func (t *tracer) observer() client.Observer {
	return client.Observer{Request: t.request, Read: t.read, Load: t.around("load"), Update: t.around("update")}
}

// request makes the span of requests that have ended.
func (t *tracer) request(ctx context.Context, e client.RequestEvent) {
	if !trace.SpanFromContext(ctx).IsRecording() {
		return
	}
	attributes := requestAttributes(&e)
	name := e.Command
	if e.Keys > 1 {
		name = "BATCH " + name
		attributes = append(attributes, attribute.Int("db.operation.batch.size", e.Keys))
	}
	span := t.past(ctx, name+" "+metrics.Text(e.Node), e.Duration, trace.SpanKindClient, attributes)
	if e.Err != nil {
		span.SetStatus(codes.Error, t.message(e.Err))
	}
	span.End()
}

// read makes the span of a read, unless the cache had the value: then the span of the request says the same.
func (t *tracer) read(ctx context.Context, e client.ReadEvent) {
	if e.Result == client.ReadHit || e.Result == client.ReadStale || !trace.SpanFromContext(ctx).IsRecording() {
		return
	}
	span := t.past(ctx, "leasecache get", e.Duration, trace.SpanKindInternal, append(readAttributes(&e), attribute.Int("leasecache.keys", e.Keys)))
	if e.Cause != "" {
		span.SetAttributes(attribute.String("leasecache.cause", string(e.Cause)))
	}
	if e.Part != "" {
		span.SetAttributes(attribute.String("leasecache.part", metrics.Text(e.Part)))
	}
	if e.Result == client.ReadFailed {
		span.SetStatus(codes.Error, "")
	}
	span.End()
}

// past begins the span of something that has just ended.
func (t *tracer) past(ctx context.Context, name string, took time.Duration, kind trace.SpanKind, attributes []attribute.KeyValue) trace.Span {
	_, span := t.Start(ctx, name, trace.WithTimestamp(time.Now().Add(-took)), trace.WithSpanKind(kind),
		trace.WithAttributes(t.common...), trace.WithAttributes(attributes...))
	return span
}

// around returns the function for loads or updates. The statements that they send to the database are below their span.
func (t *tracer) around(what string) func(context.Context, []string) (context.Context, func(error)) {
	return func(ctx context.Context, keys []string) (context.Context, func(error)) {
		if !trace.SpanFromContext(ctx).IsRecording() {
			return ctx, func(error) {}
		}
		ctx, span := t.Start(ctx, "leasecache "+what, trace.WithAttributes(t.common...), trace.WithAttributes(attribute.Int("leasecache.keys", len(keys))))
		if t.keys {
			names := make([]string, len(keys))
			for i, key := range keys {
				names[i] = metrics.Text(key)
			}
			span.SetAttributes(attribute.StringSlice("leasecache.key", names))
		}
		return ctx, func(err error) {
			if what == "update" {
				span.SetAttributes(outcomeAttribute(err))
			}
			if err != nil {
				span.SetAttributes(attribute.String("error.type", fmt.Sprintf("%T", err)))
				span.SetStatus(codes.Error, t.message(err))
			}
			span.End()
		}
	}
}

// message returns the text of an error that may name keys.
func (t *tracer) message(err error) string {
	if !t.keys {
		return ""
	}
	return metrics.Text(err.Error())
}
