// Package scope has the value that the context of a loader or a write function carries. The client and the fences tell each other
// through it what the function may do, and what it has done.
//
// Scopes nest, and a context has the innermost one. A nested loader inherits these from the scopes around it:
//
//   - The keys that they load and the connections that they hold, so it does not wait for a reader that waits for it.
//   - Their readers. If its result depends on its caller, so do theirs, and Unshare reaches them all.
//
// It has its own route to a replica, its own mark from Uncache, and its own cleanup. The client passes that mark on when the
// nested read returns. Any other scope, such as that of a transaction, uses these three of the loader around it.
package scope

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync/atomic"
)

// Scope is one call of a loader, of a write function, or of a function in a transaction. Its methods accept nil, which is outside
// of all those.
type Scope struct {
	Outer *Scope
	// Holds is set by a fence while the function has a connection of a limited pool.
	Holds atomic.Pointer[any]

	loader      *Loader // the innermost one
	cleanup     *cleanup
	fenceWait   *WaitTime // of the innermost loader or write function
	isPage      bool
	isWrite     bool
	isAdopted   bool        // see Adopt
	invalidated atomic.Bool // by the handler of a page
}

// Loader describes one call of a loader.
type Loader struct {
	Client  any
	Keys    []string // in ascending order
	Unshare func()   // keeps its result from other callers

	// MayBeAbandoned means that the loader may go on after its caller has returned.
	MayBeAbandoned bool
	// AllowsReplica is false if a writer may have an intent on one of the keys.
	AllowsReplica bool
	Logger        *slog.Logger
	Counts        *Places
	FenceWait     *WaitTime

	usedReplica, uncached, ownSnapshot, returned atomic.Bool
	cleanup                                      cleanup
}

type key struct{}

// Of returns the innermost scope, or nil.
func Of(ctx context.Context) *Scope {
	s, _ := ctx.Value(key{}).(*Scope)
	return s
}

// IsKey lets a context notice a call of Of, which each read of a typed cache or of the connector makes.
func IsKey(k any) bool { return k == key{} }

// Enter returns the context for a function in a transaction.
func Enter(ctx context.Context) context.Context { return enter(ctx, new(Scope)) }

// EnterLoader returns the context for a loader.
func EnterLoader(ctx context.Context, l *Loader) context.Context {
	return enter(ctx, &Scope{loader: l, cleanup: &l.cleanup, fenceWait: l.FenceWait})
}

// EnterWrite returns the context for a write function, whose waits at a fence are added to fenceWait.
func EnterWrite(ctx context.Context, fenceWait *WaitTime) context.Context {
	return enter(ctx, &Scope{fenceWait: fenceWait, isWrite: true})
}

// WithoutWaiting returns the context for a question to a fence whose caller does not wait for the end of its transaction.
func WithoutWaiting(ctx context.Context) context.Context {
	return enter(ctx, &Scope{cleanup: new(cleanup)})
}

// enter returns a context with a new scope, which inherits what it has left nil.
func enter(ctx context.Context, s *Scope) context.Context {
	s.Outer = Of(ctx)
	if s.Outer != nil {
		s.loader = cmp.Or(s.loader, s.Outer.loader)
		s.cleanup = cmp.Or(s.cleanup, s.Outer.cleanup)
		s.fenceWait = cmp.Or(s.fenceWait, s.Outer.fenceWait)
	}
	return context.WithValue(ctx, key{}, s)
}

// Loader returns the innermost loader, or nil.
func (s *Scope) Loader() *Loader {
	if s == nil {
		return nil
	}
	return s.loader
}

// loaders returns the innermost loader, and those around it. It may repeat one.
func (s *Scope) loaders(yield func(*Loader) bool) {
	for ; s.Loader() != nil && yield(s.loader); s = s.Outer {
	}
}

// Loads reports whether a client's loader of this key has called, directly or not.
func (s *Scope) Loads(client any, key string) bool {
	for l := range s.loaders {
		if _, ok := slices.BinarySearch(l.Keys, key); ok && l.Client == client {
			return true
		}
	}
	return false
}

// Repeats counts the running loads around s that a load of these keys, in ascending order, would repeat. It is not enough that
// they share a key, because a row of a batch may be a part of another row.
func (s *Scope) Repeats(client any, keys []string) (count int) {
	isOther := func(key string) bool {
		_, found := slices.BinarySearch(keys, key)
		return !found
	}
	var last *Loader
	for l := range s.loaders {
		if l != last && l.Client == client && !l.returned.Load() && !slices.ContainsFunc(l.Keys, isOther) {
			count++
		}
		last = l
	}
	return count
}

// NoteReturn says that the loader has ended. A goroutine may still have its context.
func (l *Loader) NoteReturn() { l.returned.Store(true) }

// Unshare says that the result of a loader may depend on its caller. Nobody else gets it then, nor the results of the loaders
// around it.
func (s *Scope) Unshare() {
	for l := range s.loaders {
		l.Unshare()
	}
}

// HoldsConnection reports whether a function that has called, directly or not, has a connection of a limited pool.
func (s *Scope) HoldsConnection() bool {
	for ; s != nil; s = s.Outer {
		if s.Holds.Load() != nil {
			return true
		}
	}
	return false
}

// IsInWrite reports whether a write function has called, directly or not.
func (s *Scope) IsInWrite() bool { return s != nil && (s.isWrite || s.Outer.IsInWrite()) }

// Uncache keeps the result of the innermost loader out of the cache, and each value that is made from it.
func (s *Scope) Uncache() {
	if l := s.Loader(); l != nil && !s.isAdopted {
		l.uncached.Store(true)
	}
}

// BecomePage says that the loader of this scope is the handler of a page. Unlike other loaders, it has its queries through the
// connector as parts. It must come before the scope is used.
func (s *Scope) BecomePage() { s.isPage = true }

// IsPage reports whether the handler of a page has called directly.
func (s *Scope) IsPage() bool { return s != nil && s.isPage }

// NoteInvalidation tells a page that its handler has probably written, and must not run twice.
func (s *Scope) NoteInvalidation() {
	if s.IsPage() {
		s.invalidated.Store(true)
	}
}

// HasInvalidated reports whether NoteInvalidation was called for this page.
func (s *Scope) HasInvalidated() bool { return s.invalidated.Load() }

// UncachePage prevents the caching of the page that is being rendered. Call it before a write, or before a read that is no part. It
// has no effect on other loaders, whose writers name their keys.
func (s *Scope) UncachePage() {
	if s.IsPage() {
		s.loader.uncached.Store(true)
	}
}

// NoteOwnSnapshot says that the innermost loader reads through a fence or a follower, and so not in its caller's transaction.
func (s *Scope) NoteOwnSnapshot() {
	if l := s.Loader(); l != nil {
		l.ownSnapshot.Store(true)
	}
}

// HasOwnSnapshot reports whether NoteOwnSnapshot was called.
func (l *Loader) HasOwnSnapshot() bool { return l.ownSnapshot.Load() }

// Uncached reports whether Uncache was called.
func (l *Loader) Uncached() bool { return l.uncached.Load() }

// ErrMigrated is the error of a fence whose read must be repeated. The client does that for a loader that returns it.
var ErrMigrated = errors.New("sqlfence: a migration has changed a table during the read")
