package pagecache

import (
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"
)

// maxBody leaves room for the headers and the parts in a value of 1 MiB.
const maxBody = 512 << 10

// flushDelay lets a handler end before its response becomes a stream. templ flushes after each rendering.
const flushDelay = 50 * time.Millisecond

// response is the handler's http.ResponseWriter. It collects the page, until a Flush or its size turns it into a stream. It has no
// method Unwrap, through which the handler would see the headers of one visitor.
type response struct {
	w            http.ResponseWriter
	live         http.Header // what the handler sees
	beforeStream func(*reason)

	mu       sync.Mutex  // guards w and the fields below against the timer, until run returns
	flush    *time.Timer // nil unless a Flush has been delayed
	panicked any         // in that Flush
	failed   bool        // the handler has reported an error after its status
	status   int
	header   http.Header // as it was at WriteHeader
	body     []byte
	streams  *reason // nil while it collects
}

func (r *response) Header() http.Header { return r.live }

// run calls the handler.
func (r *response) run(h http.Handler, request *http.Request) {
	defer r.cancelFlush() // also after a panic
	h.ServeHTTP(r, request)
	r.cancelFlush()
	if r.panicked != nil {
		panic(r.panicked)
	}
	r.finish()
}

func (r *response) WriteHeader(status int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.setStatus(status)
	r.failed = r.failed || status != r.status && status >= http.StatusBadRequest
}

// setStatus drops early hints.
func (r *response) setStatus(status int) {
	if r.status == 0 && status >= http.StatusOK {
		r.status = status
		r.header = canonical(r.live)
	}
}

func (r *response) Write(b []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.setStatus(http.StatusOK)
	if r.streams != nil {
		return r.w.Write(b)
	}
	if len(r.body)+len(b) <= maxBody {
		r.body = append(r.body, b...)
		return len(b), nil
	}
	head := min(len(b), sniffBytes) // the stream begins with enough to guess its type
	r.body = append(r.body, b[:head]...)
	r.stream(largeBody)
	n, err := r.w.Write(b[head:])
	return head + n, err
}

// These are for http.Flusher and http.ResponseController.

func (r *response) Flush() { _ = r.FlushError() } // the next Write fails too

func (r *response) FlushError() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.setStatus(http.StatusOK)
	if r.streams != nil || strings.HasPrefix(r.header.Get("Content-Type"), "text/event-stream") {
		return r.flushNow()
	}
	if r.flush == nil {
		r.flush = time.AfterFunc(flushDelay, r.flushLate)
	}
	return nil
}

func (r *response) flushNow() error {
	r.stream(streamed)
	return http.NewResponseController(r.w).Flush()
}

func (r *response) flushLate() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.flush != nil {
		defer func() { r.panicked = recover() }() // in this goroutine, the panic of a layer further out would end the program
		_ = r.flushNow()                          // the next Write fails too
	}
}

func (r *response) cancelFlush() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.flush != nil {
		r.flush.Stop()
		r.flush = nil
	}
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
	if r.status != http.StatusNoContent && r.status != http.StatusNotModified {
		addType(r.w.Header(), r.header, r.body)
	}
	r.w.WriteHeader(r.status)
	if len(r.body) > 0 {
		_, _ = r.w.Write(r.body) // the visitor has left
	}
	r.body = nil
}

// finish completes the response after the handler has ended, and passes on its trailers.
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
	case forbidsSharing(r.header), forbidsSharing(r.live):
		return private
	case r.status == http.StatusUnauthorized:
		return needsLogin
	case !isCachedStatus(r.status):
		return otherStatus
	case r.header["Set-Cookie"] != nil:
		return cookie
	case hasNonce(r.header):
		return nonce
	case r.failed, r.hasLateError(), length != "" && length != strconv.Itoa(len(r.body)):
		return incomplete
	}
	return nil
}

// hasLateError recognizes http.Error by its headers, because the writers of gin, echo and chi do not pass a second status on.
func (r *response) hasLateError() bool {
	isOfError := func(h http.Header) bool {
		return h.Get("Content-Type") == "text/plain; charset=utf-8" && h.Get("X-Content-Type-Options") == "nosniff"
	}
	return r.status == http.StatusOK && isOfError(r.live) && !isOfError(r.header)
}
