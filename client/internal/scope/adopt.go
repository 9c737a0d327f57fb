package scope

import (
	"context"
	"sync/atomic"
)

// A read without its request's context would be no part of the page that is being rendered:
//
//	1: a handler calls GORM without WithContext. 2: the page is stored. 3: that row changes, and the page stays.

var pageFinder atomic.Pointer[func() context.Context]

// FindPagesWith registers the function by which package pagecache finds a running page. The function returns the context of the
// handler for which the calling goroutine works, or nil.
func FindPagesWith(find func() context.Context) { pageFinder.Store(&find) }

// ForAdopted derives a context from that of a page's handler, for a read that was made without it. With the result, a read that cannot
// be cached leaves the page cached, because it may be background work that the page does not show.
func ForAdopted(ctx context.Context) context.Context {
	return enter(ctx, &Scope{isPage: Of(ctx).IsPage(), isAdopted: true})
}

// Adopt returns the context for a read that can be a part. During a rendering, it adds this client's values of the handler's
// context if ctx lacks them.
func Adopt(ctx context.Context) context.Context {
	find := pageFinder.Load()
	if find == nil {
		return ctx
	}
	if page := (*find)(); page != nil && Of(ctx) == nil {
		return adopted{ctx, page}
	}
	return ctx
}

type adopted struct {
	context.Context
	page context.Context
}

func (c adopted) Value(key any) any {
	if value := c.Context.Value(key); value != nil || !isOfClient(key) {
		return value
	}
	return c.page.Value(key)
}
