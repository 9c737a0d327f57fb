package pagecache

import (
	"context"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/client/store"
	"github.com/leasecache/leasecache/internal/test/bubble"
)

// W14: 1 The handler says "public", and prints a header. 2 Ann's first request has that header. 3 A CDN gives her page to Bob.
func TestSchedule_W14_AFirstResponseStaysWithItsVisitor(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		h := newShop(t).page(Options{Shared: time.Minute}, slowly(func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set(cacheControl, "public, max-age=60")
			w.Header().Set("CDN-Cache-Control", "max-age=60")
			fmt.Fprint(w, r.Header.Get("X-Name"), r.RemoteAddr)
		}))
		replies := together(8, func(i int) reply {
			time.Sleep(time.Duration(i) * time.Millisecond)
			return get(h, "/", "X-Name", fmt.Sprint("visitor ", i, " at "))
		})
		require.Equal(t, "visitor 0 at 192.0.2.1:1234[0]", replies[0].body)
		require.Equal(t, privateControl, replies[0].control)
		require.Empty(t, replies[0].header.Get("CDN-Cache-Control"))
		for _, got := range append(replies[1:], get(h, "/", "If-None-Match", replies[0].header.Get("Etag"))) {
			require.Equal(t, "[0]", got.body)
			require.Equal(t, "public, max-age=60", got.control)
		}
	})
}

func TestARouteThatIsNeverCachedKeepsItsHeaders(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newShop(t)
		h := Handler(s.client, "site", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			key := r.Header.Get("X-Key")
			if r.URL.Path != "/no-parts" {
				_, err := s.products.Get(r.Context(), 1)
				assert.NoError(t, err)
			}
			switch r.URL.Path {
			case "/private":
				w.Header().Set(cacheControl, "no-store")
			case "/cookie":
				w.Header().Set("Set-Cookie", "key="+key)
			case "/redirect":
				w.WriteHeader(http.StatusFound)
			case "/guarded":
				if key == "" {
					w.WriteHeader(http.StatusForbidden)
				}
			}
			fmt.Fprint(w, key)
		}), Options{})
		for i := range 100 {
			for _, path := range []string{"/no-parts", "/private", "/cookie", "/redirect", "/guarded"} {
				require.Equal(t, fmt.Sprint(i), get(h, path, "X-Key", fmt.Sprint(i)).body, path)
			}
			time.Sleep(shortPause / 3)
		}
	})
}

// W15: 1 The handler counts an attempt, and refuses a request without its header. 2 It runs again with that header. 3 It counts twice.
func TestSchedule_W15_AHandlerWithEffectsIsNotRepeated(t *testing.T) {
	s := newShop(t)
	attempts := store.NewCounter[string](s.client, "attempts", time.Hour)
	h := s.page(Options{}, func(w http.ResponseWriter, r *http.Request) {
		_, err := attempts.Add(r.Context(), "page", 1)
		assert.NoError(t, err)
		if r.Header.Get("X-Key") == "" {
			w.WriteHeader(http.StatusForbidden)
		}
	})
	warm(h, "/", "X-Key", "k")
	require.EqualValues(t, 4, s.runs.Load())
}

func TestTheFirstRequestHasTheCopiesOfItsParts(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newShop(t)
		s.products = cache.New(s.client, "near", func(context.Context, int) (int64, error) { return s.price.Load(), nil }, cache.Near())
		h := s.page(Options{}, nil)
		for click := range 20 {
			get(h, fmt.Sprint("/?click=", click))
			time.Sleep(100 * time.Millisecond)
		}
		kinds := s.client.Stats().Kinds
		require.Greater(t, kinds["near"].CopyHits, uint64(10))
		require.EqualValues(t, 20, kinds["page"].Misses[client.MissBypassed])
		require.Equal(t, "fwd=miss; stored", get(h, "/?click=19").status)
		s.raisePrice()
		require.Equal(t, "[1]", get(h, "/?click=19").body)
		require.Equal(t, "[1]", get(h, "/?click=20").body)
	})
}

func TestAHandlerThatInvalidatesIsNotRepeated(t *testing.T) {
	s := newShop(t)
	h := s.page(Options{}, func(w http.ResponseWriter, r *http.Request) {
		assert.NoError(t, s.client.Invalidate(r.Context(), "likes"))
		if s.runs.Load() == 2 {
			w.WriteHeader(http.StatusFound)
		}
	})
	get(h, "/")
	get(h, "/")
	require.EqualValues(t, 2, s.runs.Load())
	warm(h, "/other")
	require.Equal(t, "hit", get(h, "/other").status)
}

func TestAFirstResponseStillForbidsTransforming(t *testing.T) {
	h := newShop(t).page(Options{}, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set(cacheControl, "public, max-age=60, No-Transform")
	})
	require.Equal(t, privateControl+", no-transform", get(h, "/").control)
}
