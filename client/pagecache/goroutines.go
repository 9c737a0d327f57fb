package pagecache

import (
	"context"
	"net/http"
	"runtime/pprof"
	"sync"

	"github.com/leasecache/leasecache/client/internal/deps"
	"github.com/leasecache/leasecache/client/internal/scope"
)

// A handler runs with profile labels of its own, which the goroutines that it starts inherit. By the address of these labels, a read
// without the request's context finds its page.

// running has the context for such reads of each handler that is running, by its labels.
var running sync.Map

func init() { scope.FindPagesWith(findHandler) }

func findHandler() context.Context {
	if labels := goroutineLabels(); labels != nil {
		if ctx, ok := running.Load(labels); ok {
			return ctx.(context.Context)
		}
	}
	return nil
}

// runHandler puts the labels into the request's context too, because pprof.Do ends by restoring those of its context.
func (h *handler) runHandler(own *response, r *http.Request) {
	ctx := pprof.WithLabels(r.Context(), pprof.Labels("page", h.source.Name))
	defer setGoroutineLabels(goroutineLabels())
	pprof.SetGoroutineLabels(ctx)
	labels := goroutineLabels()
	forAdopted := ctx
	if deps.RecorderOf(ctx) != nil { // a first request has none
		forAdopted = scope.ForAdopted(deps.OnlyParts(ctx))
	}
	running.Store(labels, forAdopted)
	defer running.Delete(labels)
	own.run(h.next, r.WithContext(ctx))
}
