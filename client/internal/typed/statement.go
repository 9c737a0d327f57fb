package typed

import (
	"context"
	"reflect"
	"sync"
)

// cache.New takes a plain function, which has no place for a statement. So a loader that has one tells it if it is called with an
// inquiry as its context.

// inquiry has no other use as a context.
type inquiry struct {
	context.Context
	statement string
}

// answering has the addresses of the code of such loaders. All closures of one function literal share it, so they are few.
var answering sync.Map

// WithStatement returns a loader like load whose statement is part of the fingerprint.
func WithStatement[K, V any](statement string, load func(context.Context, K) (V, error)) func(context.Context, K) (V, error) {
	loader := func(ctx context.Context, id K) (none V, _ error) {
		if asked, ok := ctx.(*inquiry); ok {
			asked.statement = statement
			return none, nil
		}
		return load(ctx, id)
	}
	answering.LoadOrStore(reflect.ValueOf(loader).Pointer(), nil)
	return loader
}

// StatementOf calls only a result of WithStatement. For any other loader, the statement is empty.
func StatementOf[K, V any](load func(context.Context, K) (V, error)) string {
	var asked inquiry
	if _, ok := answering.Load(reflect.ValueOf(load).Pointer()); ok {
		var none K
		_, _ = load(&asked, none) // it only answers
	}
	return asked.statement
}
