package pagecache

import (
	"net/http"
	"strconv"
	"strings"
	"time"
)

// maxBody leaves room for the headers and the parts in a value of 1 MiB.
const maxBody = 512 << 10

// response is the handler's http.ResponseWriter. It collects the page, until a Flush or its size turns it into a stream. It has no
// method Unwrap, through which the handler would see the headers of one visitor.
type response struct {
	w            http.ResponseWriter
	live         http.Header // what the handler sees
	beforeStream func(*reason)

	status  int
	header  http.Header // as it was at WriteHeader
	body    []byte
	streams *reason // nil while it collects
}

func (r *response) Header() http.Header { return r.live }

// WriteHeader drops early hints.
func (r *response) WriteHeader(status int) {
	if r.status == 0 && status >= http.StatusOK {
		r.status = status
		r.header = canonical(r.live)
	}
}

func (r *response) Write(b []byte) (int, error) {
	r.WriteHeader(http.StatusOK)
	if len(r.body)+len(b) > maxBody {
		r.stream(largeBody)
	}
	if r.streams != nil {
		return r.w.Write(b)
	}
	r.body = append(r.body, b...)
	return len(b), nil
}

// These are for http.Flusher and http.ResponseController.

func (r *response) Flush() { _ = r.FlushError() } // the next Write fails too

func (r *response) FlushError() error {
	r.WriteHeader(http.StatusOK)
	r.stream(streamed)
	return http.NewResponseController(r.w).Flush()
}

func (r *response) SetWriteDeadline(deadline time.Time) error {
	return http.NewResponseController(r.w).SetWriteDeadline(deadline)
}

func (r *response) stream(why *reason) {
	if r.streams == nil {
		r.streams = why
		r.beforeStream(why)
		r.sendUncached(why)
	}
}

// sendUncached sends what was collected to the one visitor.
func (r *response) sendUncached(why *reason) {
	addHeader(r.w.Header(), r.header)
	markUncached(r.w.Header(), "fwd=miss", why)
	r.w.WriteHeader(r.status)
	if len(r.body) > 0 {
		_, _ = r.w.Write(r.body) // the visitor has left
	}
	r.body = nil
}

// finish follows the handler, and passes on its trailers.
func (r *response) finish() {
	r.WriteHeader(http.StatusOK)
	pass := func(name string) {
		r.stream(streamed)
		r.w.Header()[name] = r.live[name]
	}
	for name := range words(r.header, "Trailer") {
		pass(http.CanonicalHeaderKey(name))
	}
	for name := range r.live {
		if strings.HasPrefix(name, http.TrailerPrefix) {
			pass(name)
		}
	}
}

// refusal returns why no other request may get the response, or nil.
func (r *response) refusal() *reason {
	switch length := r.header.Get("Content-Length"); {
	case r.streams != nil:
		return r.streams
	case forbidsSharing(r.header):
		return private
	case r.status == http.StatusUnauthorized:
		return needsLogin
	case !isCachedStatus(r.status):
		return otherStatus
	case r.header["Set-Cookie"] != nil:
		return cookie
	case hasNonce(r.header):
		return nonce
	case length != "" && length != strconv.Itoa(len(r.body)):
		return incomplete
	}
	return nil
}
