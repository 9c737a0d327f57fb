package pagecache

import (
	"cmp"
	"context"
	"math/rand/v2"
	"net/http"
	"time"

	"github.com/leasecache/leasecache/client/internal/base"
	"github.com/leasecache/leasecache/client/internal/deps"
	"github.com/leasecache/leasecache/client/internal/scope"
)

// pause sends the requests for a page that could not be cached straight to the handler, so that they do not wait for each other.
type pause struct {
	until time.Time
	why   *reason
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
	v.h.next.ServeHTTP(v.own, v.h.requestOf(ctx, &v.in))
	v.own.finish()
	if v.own.streams != nil {
		return unshared
	}
	if why, detail := v.judge(ctx); why != nil {
		v.refuse(why, detail)
		return unshared
	}
	ttl := v.h.TTL - rand.N(v.h.TTL/10+1)
	return base.Value{Data: encode(v.own.status, v.own.header, v.own.body), TTL: ttl}
}

// judge follows the handler, and returns why its response must not become the page, or nil.
func (v *visit) judge(ctx context.Context) (_ *reason, detail error) {
	recorder := deps.RecorderOf(ctx)
	isBroken, cause := recorder.Broken()
	switch refusal, found := v.own.refusal(), v.visitor.found.Load(); {
	case ctx.Err() != nil: // the handler may have stopped halfway
		return incomplete, nil
	case refusal != nil && refusal != otherStatus:
		return refusal, nil
	case found != nil:
		return contextValue, *found
	case cause != nil:
		return badParts, cause
	case isBroken, scope.Of(ctx).Loader().Uncached():
		return uncachedPart, nil
	case refusal != nil: // the handler has had no effects, so it may run again
		return refusal, nil
	case recorder.Count() > 0:
		return nil, nil
	case v.own.status == http.StatusOK: // nothing would ever invalidate it
		return noParts, nil
	}
	return otherStatus, nil // as for an id that is no number
}

func (v *visit) refuse(why *reason, detail error) {
	v.refusal = why
	if why.warning != nil {
		v.h.warn(why, detail)
	}
	length := longPause
	switch {
	case v.r.Context().Err() != nil:
		return
	case why == uncachedPart && !v.mayStore(): // its queries were not even asked to be parts
		return
	case why == uncachedPart, why == otherStatus, why == incomplete:
		length = shortPause
	}
	v.h.known.Put(v.key, pause{until: time.Now().Add(length), why: why})
}
