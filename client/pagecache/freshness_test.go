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
	"github.com/leasecache/leasecache/client/clienttest"
	"github.com/leasecache/leasecache/client/internal/executable"
	"github.com/leasecache/leasecache/internal/test/bubble"
)

func TestAPageIsStoredAtItsSecondRequest(t *testing.T) {
	s := newShop(t)
	h := s.page(Options{}, nil)
	for _, want := range []string{"fwd=miss; detail=first-request", "fwd=miss; stored", "hit", "hit"} {
		got := get(h, "/")
		require.Equal(t, want, got.status)
		require.Equal(t, "[0]", got.body)
		require.Equal(t, privateControl, got.control)
	}
	require.EqualValues(t, 2, s.runs.Load())

	fills := s.client.Stats().Fills
	for click := range 100 {
		get(h, fmt.Sprint("/?click=", click))
	}
	require.Equal(t, fills, s.client.Stats().Fills)
	require.EqualValues(t, 2, s.client.Stats().Kinds["page"].Hits)
}

func TestAPageAndItsETagFollowItsParts(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a := newShop(t)
		b := a.another()
		h := a.page(Options{}, nil)
		warm(h, "/")
		time.Sleep(time.Second) // until the node grants copies
		etag := warm(h, "/").header.Get("Etag")
		require.Positive(t, a.client.Stats().Kinds["page"].CopyHits)

		other := b.page(Options{}, nil)
		for _, has := range []string{etag, `"x", ` + etag, etag[len("W/"):], "*"} {
			got := get(other, "/", "If-None-Match", has)
			require.Equal(t, http.StatusNotModified, got.code, has)
			require.Empty(t, got.body)
			require.Equal(t, etag, got.header.Get("Etag"))
		}
		require.Zero(t, b.runs.Load())

		b.raisePrice()
		got := get(h, "/", "If-None-Match", etag)
		require.Equal(t, http.StatusOK, got.code)
		require.Equal(t, "[1]", got.body)
	})
}

func TestACrowdSharesOneRendering(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a := newShop(t)
		b := a.another()
		instances := []http.Handler{a.page(Options{}, slowly(nil)), b.page(Options{}, slowly(nil))}
		warm(instances[0], "/")
		warm(instances[1], "/")
		a.raisePrice()
		before := a.runs.Load() + b.runs.Load()
		for _, got := range together(40, func(i int) reply { return get(instances[i%2], "/") }) {
			require.Equal(t, "[1]", got.body)
		}
		require.EqualValues(t, 1, a.runs.Load()+b.runs.Load()-before)
	})
}

// W1: 1 A rendering reads a part. 2 A write of it returns. 3 A request waits for that rendering.
func TestSchedule_W1_AWriteDuringARendering(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newShop(t)
		h := s.page(Options{}, slowly(nil))
		get(h, "/")
		replies := together(2, func(i int) reply {
			if i == 1 {
				time.Sleep(50 * time.Millisecond)
				s.raisePrice()
			}
			return get(h, "/")
		})
		require.Equal(t, "[0]", replies[0].body)
		require.Equal(t, "[1]", replies[1].body)
		require.Equal(t, "[1]", get(h, "/").body)
	})
}

// W2: 1 The handler reads past the caches. 2 The row changes. 3 Nothing invalidates the page.
func TestSchedule_W2_APageWithoutParts(t *testing.T) {
	s := newShop(t)
	bare := s.bare(nil)
	h := Handler(s.client, "page", http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, "[%d]", s.price.Load())
	}), Options{})
	require.Equal(t, "fwd=bypass; detail=no-parts", warm(h, "/").status)
	s.raisePrice()
	require.Equal(t, "[1]", get(h, "/").body)
	s.warnsOnce("read through a typed cache")

	// The first request of this handler has a part, and the rendering has none.
	h = Handler(s.client, "later", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("X-Name") != "" {
			bare.ServeHTTP(w, r)
		}
	}), Options{})
	require.Equal(t, "fwd=bypass; detail=no-parts", warm(h, "/", "X-Name", "Ann").status)
}

func TestWhatIsReadPastTheCachesIsAsOldAsTheTTL(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		h := newShop(t).page(Options{TTL: 5 * time.Second}, func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, time.Now()) })
		first := warm(h, "/").body
		time.Sleep(2 * time.Second)
		require.Equal(t, first, warm(h, "/").body)
		time.Sleep(3 * time.Second)
		require.NotEqual(t, first, get(h, "/").body)
	})
}

// W3: 1 A release stores a page. 2 The next one has another template. 3 It confirms the old page.
func TestSchedule_W3_AnotherReleaseRendersItsOwnPages(t *testing.T) {
	old := newShop(t)
	etag := warm(old.page(Options{}, nil), "/").header.Get("Etag")
	banner := func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "new") }
	require.Equal(t, "new[0]", get(old.another().page(Options{Version: "2"}, banner), "/", "If-None-Match", etag).body)

	defer func(own func() string) { executable.Digest = own }(executable.Digest)
	executable.Digest = func() string { return "another" }
	require.Equal(t, "new[0]", get(old.another().page(Options{}, banner), "/", "If-None-Match", etag).body)
	unchanged := old.another()
	require.Equal(t, http.StatusNotModified, get(unchanged.page(Options{}, nil), "/", "If-None-Match", etag).code)
	require.EqualValues(t, 1, unchanged.runs.Load())
}

func TestLastModifiedConfirmsNoChangedPage(t *testing.T) {
	const date = "Sun, 09 Sep 2001 01:46:40 GMT"
	h := newShop(t).page(Options{}, func(w http.ResponseWriter, r *http.Request) {
		assert.Empty(t, r.Header)
		w.Header().Set("Last-Modified", date)
	})
	got := warm(h, "/", "If-Modified-Since", date)
	require.Equal(t, http.StatusOK, got.code)
	require.Empty(t, got.header.Get("Last-Modified"))
}

func TestAPageInsideAnotherGivesItItsParts(t *testing.T) {
	s := newShop(t)
	language := func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, r.Header.Get("Accept-Language")) }
	h := Handler(s.client, "outer", s.page(Options{Vary: []string{"Accept-Language"}}, language), Options{})
	require.Equal(t, "hit", warm(h, "/").status)
	s.raisePrice()
	require.Equal(t, "[1]", get(h, "/").body)
	require.Equal(t, "de[1]", get(h, "/", "Accept-Language", "de").body)
}

func TestAHandlerThatWritesRunsEachTime(t *testing.T) {
	s := newShop(t)
	h := s.page(Options{}, func(_ http.ResponseWriter, r *http.Request) {
		assert.NoError(t, s.products.Update(r.Context(), 2, func(context.Context, client.Intents) error { return nil }))
	})
	require.Contains(t, warm(h, "/").status, "detail=uncached-part")
	require.EqualValues(t, 4, s.runs.Load())
}

func TestPagesAreServedWithoutTheCache(t *testing.T) {
	s := newShop(t)
	h := s.page(Options{}, nil)
	warm(h, "/")
	s.server.SetFaults(clienttest.Faults{Away: true})
	got := warm(h, "/other")
	require.Equal(t, "[0]", got.body)
	require.Equal(t, "fwd=miss; detail=unavailable", got.status)
}
