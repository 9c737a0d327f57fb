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
}

type scopeKey struct{}

// Enter returns a context with a new Scope.
func Enter(ctx context.Context) context.Context {
	return context.WithValue(ctx, scopeKey{}, &Scope{Outer: ScopeOf(ctx)})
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
