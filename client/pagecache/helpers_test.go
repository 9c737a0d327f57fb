package pagecache

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/client/clienttest"
)

// shop is one instance of a program. All its products have the same price.
type shop struct {
	t        *testing.T
	server   *clienttest.Cache
	price    *atomic.Int64 // the database
	client   *client.Client
	products *cache.Cache[int, int64]
	runs     atomic.Int64 // of its handlers
	log      lockedText
}

type lockedText struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *lockedText) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(b)
}

func (l *lockedText) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

func newShop(t *testing.T) *shop {
	return (&shop{t: t, server: clienttest.Start(t), price: new(atomic.Int64)}).another()
}

func (s *shop) another() *shop {
	other := &shop{t: s.t, server: s.server, price: s.price}
	other.client = s.server.Client(client.Options{Logger: slog.New(slog.NewTextHandler(&other.log, nil))})
	other.products = cache.New(other.client, "product", func(context.Context, int) (int64, error) { return s.price.Load(), nil })
	return other
}

// bare returns a handler that reads product 1, lets more write, and then adds the price. more may be nil.
func (s *shop) bare(more http.HandlerFunc) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s.runs.Add(1)
		price, _ := s.products.Get(r.Context(), 1) // a visitor may leave
		if more != nil {
			more(w, r)
		}
		fmt.Fprintf(w, "[%d]", price)
	})
}

func (s *shop) page(o Options, more http.HandlerFunc) http.Handler {
	return Handler(s.client, "page", s.bare(more), o)
}

func (s *shop) raisePrice() {
	s.price.Add(1)
	assert.NoError(s.t, s.products.Invalidate(s.t.Context(), 1))
}

// warnsOnce requires one line in the log, which has these words.
func (s *shop) warnsOnce(words string) {
	s.t.Helper()
	require.Equal(s.t, 1, strings.Count(s.log.String(), "cause=page"), s.log.String())
	require.Contains(s.t, s.log.String(), words)
}

// request takes names and values of headers.
func request(target string, headers ...string) *http.Request {
	r := httptest.NewRequest(http.MethodGet, target, nil)
	for i := 0; i < len(headers); i += 2 {
		r.Header.Add(headers[i], headers[i+1])
	}
	return r
}

type reply struct {
	code                  int
	header                http.Header
	body, status, control string
}

func serve(h http.Handler, r *http.Request) reply {
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	header := w.Result().Header
	return reply{w.Code, header, w.Body.String(), strings.TrimPrefix(header.Get(cacheStatus), "Leasecache; "), header.Get(cacheControl)}
}

func get(h http.Handler, target string, headers ...string) reply {
	return serve(h, request(target, headers...))
}

// warm returns the last of enough requests to get a hit.
func warm(h http.Handler, target string, headers ...string) (last reply) {
	for range 4 {
		last = get(h, target, headers...)
	}
	return last
}

// together sends requests at once, and returns their replies in order.
func together(n int, send func(i int) reply) []reply {
	replies := make([]reply, n)
	var all sync.WaitGroup
	for i := range n {
		all.Go(func() { replies[i] = send(i) })
	}
	all.Wait()
	return replies
}

// slowly is for simulated time, in which a crowd then surely meets.
func slowly(more http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		time.Sleep(100 * time.Millisecond)
		if more != nil {
			more(w, r)
		}
	}
}

const privateControl = "private, no-cache"
