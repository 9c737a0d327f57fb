package pagecache

import (
	"cmp"
	"context"
	"net/http"
	"time"

	"github.com/leasecache/leasecache/client/internal/base"
	"github.com/leasecache/leasecache/client/internal/deps"
	"github.com/leasecache/leasecache/client/internal/scope"
)

// pause sends the requests for a page that could not be cached straight to the handler, so that they do not wait for each other.
// The next request after it counts as a first one. The zero value is for a page that can be cached.
type pause struct {
	until     time.Time
	why       *reason
	isFailure bool            // which says nothing against the page
	verdict   <-chan struct{} // of a retry that is under way, or nil
}

// The lengths of a pause after a reason that passes, and after one that lasts.
const shortPause, longPause = time.Second, 10 * time.Second

// render runs the handler. Other requests get its response only if it can be stored:
//
//	1: Ann and Bob miss together. 2: the handler begins a session. 3: both get its cookie.
func (v *visit) render(ctx context.Context) base.Value {
	unshared := base.Value{Unshared: true}
	v.page = nil      // it was a hit that is being refreshed
	if v.own != nil { // the client repeats some loads, but the handler may have had effects
		v.refusal = cmp.Or(v.refusal, uncachedPart)
		return unshared
	}
	own := scope.Of(ctx)
	own.BecomePage()
	if v.r.Method == http.MethodHead { // see mayStore
		own.Unshare()
	}
	v.own = &response{w: v.w, live: http.Header{}, beforeStream: func(why *reason) {
		v.refuse(why, nil)
		own.Unshare()
	}}
	v.h.runHandler(v.own, v.h.requestOf(ctx, &v.in))
	if v.own.streams != nil {
		return unshared
	}
	if why, detail := v.judge(ctx); why != nil {
		v.refuse(why, detail)
		return unshared
	}
	return base.Value{Data: encode(v.own.status, v.own.header, v.own.body), TTL: v.h.lifeOf(v.own.header)}
}

// judge returns, after the handler has ended, why its response must not become the page, or nil.
func (v *visit) judge(ctx context.Context) (_ *reason, detail error) {
	recorder := deps.RecorderOf(ctx)
	isBroken, cause := recorder.Broken()
	hasUncached := isBroken || scope.Of(ctx).Loader().Uncached()
	v.hadEffects = hasUncached || scope.Of(ctx).HasInvalidated()
	switch why, detail := v.judgeResponse(ctx); {
	case why != nil:
		return why, detail
	case v.visitor.routes() != v.in.routes: // the key was made before the router was known
		return firstRequest, nil
	case cause != nil:
		return badParts, cause
	case hasUncached:
		return uncachedPart, nil
	case recorder.Count() > 0:
		return nil, nil
	}
	return v.withoutParts(), nil
}

// judgeResponse is the part of judge that does not depend on the parts.
func (v *visit) judgeResponse(ctx context.Context) (_ *reason, detail error) {
	if base.ContextErr(ctx) != nil { // the handler may have stopped halfway
		return incomplete, nil
	}
	if why := v.own.refusal(); why != nil {
		return why, nil
	}
	return v.visitor.refusal()
}

func (v *visit) withoutParts() *reason {
	if v.own.status == http.StatusOK { // nothing would ever invalidate it
		return noParts
	}
	return otherStatus // as for an id that is no number
}

// mayRepeat reports whether a response may be due to the missing headers, and whether the handler can run again.
func (v *visit) mayRepeat() bool {
	isRedirectOrRefusal := v.own.status >= http.StatusMultipleChoices && v.own.status < http.StatusInternalServerError
	return isRedirectOrRefusal && !v.hadEffects && !v.hasLeft() && v.visitor.unkeyedRoutes() == nil
}

func (v *visit) hasLeft() bool { return base.ContextErr(v.r.Context()) != nil }

func (v *visit) refuse(why *reason, detail error) {
	v.refusal = why
	if why.warning != nil {
		v.h.warn(why, detail)
	}
	length := longPause
	switch {
	case why == firstRequest:
		return
	case v.hasLeft() && !v.isFirst:
		return
	case v.hasLeft(): // the next request is a first one again
		length = 0
	case why == uncachedPart && !v.mayStore(): // its queries were not even asked to be parts
		return
	case why == uncachedPart, why == otherStatus, why == incomplete, why == streamed:
		length = shortPause
	}
	isFailure := why == incomplete || v.own.status >= http.StatusInternalServerError
	v.remember(pause{until: time.Now().Add(length), why: why, isFailure: isFailure})
}

// remember uses the key that the next such request will have, because the handler may just have shown its router.
func (v *visit) remember(p pause) {
	next, key := v.in, v.key
	next.routes = v.visitor.routes()
	if next.routes != v.in.routes {
		key = v.h.keyOf(&next)
	}
	v.h.known.Put(key, p)
	if v.decided != nil {
		v.decided()
	}
}
