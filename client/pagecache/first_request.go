package pagecache

import (
	"net/http"
	"time"

	"github.com/leasecache/leasecache/client/internal/base"
)

// serveFirst serves a URL that has not come lately, or that could not be cached. Unless another process has stored
// the page, the handler gets the visitor's own request, and nobody else gets the response. So a route that is never
// cached keeps its headers, and a URL that comes once evicts nothing, and has the copies of its parts.
func (v *visit) serveFirst(name uint64) {
	v.isFirst = true
	v.read(name)
	if v.page != nil {
		v.remember(pause{})
		v.send(v.page, "hit")
		return
	}
	began := time.Now()
	v.visitor.reachedClient.Store(false)
	v.own = &response{w: v.w, live: http.Header{}, beforeStream: func(why *reason) { v.refuse(why, nil) }}
	r := unconditional(v.visitor, v.r)
	r.Method = http.MethodGet
	v.h.runHandler(v.own, r)
	v.h.hooks.CountDirect(v.r.Context(), v.h.source.Name, string(firstRequest.cause), began, nil)
	if v.own.streams != nil {
		return
	}
	if why, detail := v.judgeFirst(); why != nil {
		v.refuse(why, detail)
		v.own.sendUncached(why)
		return
	}
	v.remember(pause{})
	p, _ := decode(base.Value{Data: encode(v.own.status, v.own.header, v.own.body)}) // it was just encoded
	addHeader(v.w.Header(), p.header)
	forcePrivate(v.w.Header())
	markUncached(v.w.Header(), "fwd=miss", firstRequest)
	v.write(p)
}

// judgeFirst returns why a response could be no page, as far as that shows without a record of its parts.
func (v *visit) judgeFirst() (_ *reason, detail error) {
	if why, detail := v.judgeResponse(v.visitor); why != nil {
		return why, detail
	}
	if !v.visitor.reachedClient.Load() {
		return v.withoutParts(), nil
	}
	return nil, nil
}
