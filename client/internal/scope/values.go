package scope

import (
	"strings"

	"github.com/leasecache/leasecache/client/internal/typeinfo"
)

// IsPlumbing reports whether libraries look a value of a context up for each call: a span, a label of pprof, or the parent that cancels.
func IsPlumbing(key, value any) bool {
	if _, ok := key.(*int); ok {
		return typeinfo.PackageOf(value) == "context"
	}
	from := typeinfo.PackageOf(key)
	return from == "go.opentelemetry.io/otel/trace" || from == "runtime/pprof"
}

// IsOfProgram reports whether a value of a context is the program's own, such as its tenant or its transaction.
func IsOfProgram(key, value any) bool {
	return value != nil && !isOfClient(key) && !IsPlumbing(key, value)
}

func isOfClient(key any) bool {
	from := typeinfo.PackageOf(key)
	return strings.HasPrefix(from, "github.com/leasecache/leasecache/client") && !strings.HasSuffix(from, "_test")
}
