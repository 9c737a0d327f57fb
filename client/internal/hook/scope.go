package hook

import (
	"context"
	"sync/atomic"
)

// Scope is one call of a loader or a write function. Contexts have the innermost one.
type Scope struct {
	Outer *Scope
	// Holds is set by a fence while the function has a connection of a limited pool.
	Holds atomic.Pointer[any]

	unshare func() // nil unless other callers may wait for the function's result
}

type scopeKey struct{}

// Enter returns a context with a new Scope.
func Enter(ctx context.Context) context.Context { return EnterShared(ctx, nil) }

// EnterShared is Enter for a loader whose result other callers get too, until unshare is called.
func EnterShared(ctx context.Context, unshare func()) context.Context {
	return context.WithValue(ctx, scopeKey{}, &Scope{Outer: ScopeOf(ctx), unshare: unshare})
}

// Unshare says that the result of a loader may depend on its caller. Nobody else gets it then, nor the results of the loaders around it.
func (s *Scope) Unshare() {
	for ; s != nil; s = s.Outer {
		if s.unshare != nil {
			s.unshare()
		}
	}
}

// ScopeOf returns nil outside of loaders and write functions.
func ScopeOf(ctx context.Context) *Scope {
	s, _ := ctx.Value(scopeKey{}).(*Scope)
	return s
}

// HoldsConnection reports whether a function that has called, directly or not, has a connection of a limited pool.
func HoldsConnection(ctx context.Context) bool {
	for s := ScopeOf(ctx); s != nil; s = s.Outer {
		if s.Holds.Load() != nil {
			return true
		}
	}
	return false
}
