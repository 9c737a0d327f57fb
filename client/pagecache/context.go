package pagecache

import (
	"context"
	"reflect"
	"sync/atomic"
)

// watched is the visitor's context, and notes whether anything has found a value in it:
//
//	1: a layer further out puts Ann into the context. 2: the handler greets her. 3: Bob gets that page.
//
// Hiding the values would be no safer, because a handler without its tenant may read another tenant's rows.
type watched struct {
	context.Context
	harmless func(any) bool               // or nil
	found    atomic.Pointer[reflect.Type] // of the first value that may belong to the visitor
}

func (c *watched) Value(key any) any {
	value := c.Context.Value(key)
	if value != nil && !isPlumbing(key, value) && (c.harmless == nil || !c.harmless(value)) {
		c.found.CompareAndSwap(nil, new(reflect.TypeOf(value)))
	}
	return value
}

// isPlumbing reports whether libraries look a value up for each call, and never show it.
func isPlumbing(key, value any) bool {
	if _, ok := key.(*int); ok {
		return packageOf(value) == "context" // that package looks for the parent that cancels
	}
	from := packageOf(key)
	return from == "go.opentelemetry.io/otel/trace" || from == "runtime/pprof"
}

func packageOf(value any) string {
	t := reflect.TypeOf(value)
	if t == nil {
		return ""
	}
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return t.PkgPath()
}
