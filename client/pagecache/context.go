package pagecache

import (
	"context"
	"fmt"
	"reflect"
	"slices"
	"sync/atomic"

	"github.com/leasecache/leasecache/client/internal/scope"
)

// watched is the visitor's context, and notes whether anything has found a value in it:
//
//	1: a layer further out puts Ann into the context. 2: the handler greets her. 3: Bob gets that page.
//
// Hiding the values would be no safer, because a handler without its tenant may read another tenant's rows.
type watched struct {
	context.Context
	lookups *lookups
	isHead  bool

	found         atomic.Pointer[error] // describes the first value that may belong to the visitor
	foundRoutes   [routers]atomic.Pointer[foundRoute]
	reachedClient atomic.Bool // without that, a handler has read no part
}

// insidePage is the key for which a watched context has a value.
type insidePage struct{}

func (c *watched) Value(key any) any {
	if key == (insidePage{}) {
		return true
	}
	if scope.IsKey(key) { // a visit begins outside of any scope
		c.reachedClient.Store(true)
		return nil
	}
	value := c.Context.Value(key)
	if router, ok := routerOf(key); ok {
		c.noteRoute(router, key, value)
	} else if value == nil {
		c.lookups.noteVain(key)
	} else if err := c.lookups.judge(key, value); err != nil {
		c.found.CompareAndSwap(nil, &err)
	}
	return value
}

// refusal returns, after the handler has ended, why its use of the context keeps its response from other visitors, or nil.
func (c *watched) refusal() (_ *reason, detail error) {
	if found := c.found.Load(); found != nil {
		return contextValue, *found
	}
	for _, value := range c.unkeyedRoutes() {
		if !c.lookups.isHarmless(value) {
			return innerRouting, fmt.Errorf("its values have the type %T", value)
		}
	}
	return nil, nil
}

// lookups has the context keys for which a handler has found no value. A request that has one must not get the common page:
//
//	1: a guest's rendering finds no user, and is stored. 2: Ann's context has one. 3: she gets the guests' page.
type lookups struct {
	harmless   func(any) bool // or nil
	vain       atomic.Pointer[[]any]
	routerKeys [routers]atomic.Pointer[any]
}

func (l *lookups) isHarmless(value any) bool { return l.harmless != nil && l.harmless(value) }

// maxVainKeys limits the work for a hit, if a program makes its keys for each request.
const maxVainKeys = 64

func (l *lookups) keys() []any {
	if keys := l.vain.Load(); keys != nil {
		return *keys
	}
	return nil
}

// noteVain remembers a key that a handler has looked up in its context without finding a value. It may lose a key to a concurrent
// call. The next rendering notes that key again.
func (l *lookups) noteVain(key any) {
	keys := l.keys()
	if len(keys) < maxVainKeys && reflect.ValueOf(key).Comparable() && !slices.Contains(keys, key) {
		l.vain.Store(new(append(slices.Clip(keys), key)))
	}
}

// wouldFind describes a value that the handler would find in a context, or returns nil.
func (l *lookups) wouldFind(ctx context.Context) error {
	for _, key := range l.keys() {
		if value := ctx.Value(key); value != nil {
			if err := l.judge(key, value); err != nil {
				return err
			}
		}
	}
	return nil
}

// judge describes a value that may belong to the visitor, and returns nil for any other.
func (l *lookups) judge(key, value any) error {
	if scope.IsPlumbing(key, value) || l.isHarmless(value) {
		return nil
	}
	return fmt.Errorf("it has the type %T, and its key the type %T", value, key)
}
