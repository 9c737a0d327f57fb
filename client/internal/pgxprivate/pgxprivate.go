// Package pgxprivate reads the private fields of pgx that the client needs and that pgx offers no way to
// ask for. No other package may depend on those fields.
//
// It uses reflection and does not import pgx, so that programs with another driver do not link it. If a
// version of pgx no longer has the expected fields, each function returns a documented safe answer, which
// costs hits or round trips but never correctness, and logs one warning to the default logger.
package pgxprivate

import (
	"log/slog"
	"reflect"
	"sync"
)

var reported sync.Map // the set of fields that reportMismatch has logged

// reportMismatch logs, once for each field, that pgx does not have the field in the expected form.
func reportMismatch(field string) {
	if _, isLogged := reported.LoadOrStore(field, nil); !isLogged {
		slog.Warn("leasecache: this version of pgx differs from the supported ones, so fewer queries may be cached",
			"field", field, "cure", "upgrade Leasecache, or use the version of pgx that its go.mod names")
	}
}

// recoverMismatch must be deferred. It turns a panic of package reflect into a warning about a field.
func recoverMismatch(field string) {
	if recover() != nil {
		reportMismatch(field)
	}
}

// readable returns an addressable private field as a Value whose methods can be called.
func readable(field reflect.Value) reflect.Value {
	return reflect.NewAt(field.Type(), field.Addr().UnsafePointer()).Elem()
}
