package pagecache

import (
	"context"
	"net/http"

	"github.com/leasecache/leasecache/client/internal/base"
	"github.com/leasecache/leasecache/client/internal/deps"
	"github.com/leasecache/leasecache/internal/test/mutants/mutant"
)

// The mutants of this package; `make mutants` runs them.
func _(ctx context.Context, v *visit, r *response, recorder *deps.Recorder, found *error, w http.ResponseWriter, labels any) {
	mutant.New("W2: a page without parts is stored").In((*visit).judge).Always(recorder.Count() > 0)
	mutant.New("W6: a context value reaches another visitor").In((*watched).refusal).Never(found != nil)
	mutant.New("W7: a cookie is stored").In((*response).refusal).Never(r.header["Set-Cookie"] != nil)
	mutant.New("W7: a nonce is stored").In((*response).refusal).Never(hasNonce(r.header))
	mutant.New("W7: a private response is stored").In((*response).refusal).Never(forbidsSharing(r.header)).Never(forbidsSharing(r.live))
	mutant.New("W7: a count is shared").In((*visit).judge).Replace(recorder.Broken, new(deps.Recorder).Broken)
	mutant.New("W7: a page lacks the nonce of its policy").In((*handler).excludes).Never(hasNonce(w.Header()))
	mutant.New("W8: a proxy keeps a page that needed a login").In((*visit).sharedSeconds).Never(hasCredentials(v.r))
	mutant.New("W9: half a page is stored").In((*visit).judgeResponse).Never(base.ContextErr(ctx) != nil)
	mutant.New("W9: half a page before an error is stored").In((*response).refusal).Never(r.failed)
	mutant.New("W14: a proxy keeps a first response").In((*visit).serveFirst).Skip(func() { forcePrivate(v.w.Header()) })
	mutant.New("W15: a handler with effects runs twice").In((*visit).mayRepeat).Always(!v.hadEffects)
	mutant.New("W16: a read without the context is no part").In((*handler).runHandler).Skip(func() { running.Store(labels, ctx) })
}
