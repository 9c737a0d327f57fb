package pagecache

import (
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/bubble"
)

func TestNobodyConfirmsAPageByItsOwnETag(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newShop(t)
		h := s.page(Options{Shared: time.Minute}, func(w http.ResponseWriter, r *http.Request) {
			assert.Empty(t, r.Header.Get("If-None-Match"))
			w.Header().Set("Etag", `"own"`)
			if s.runs.Load() == 1 {
				w.WriteHeader(http.StatusServiceUnavailable)
			}
		})
		warm(h, "/", "If-None-Match", `"own"`) // during the pause
		time.Sleep(shortPause)
		warm(h, "/", "If-None-Match", `"own"`)
		got := get(h, "/", "If-None-Match", `"own"`)
		require.Equal(t, "hit", got.status)
		require.Equal(t, "[0]", got.body)
		require.NotEqual(t, `"own"`, got.header.Get("Etag"), "a proxy would confirm it")
	})
}

func TestAPageWithItsOwnETagIsStillShared(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		options := Options{Shared: time.Minute, Personal: func(*http.Request) bool { return false }}
		h := newShop(t).page(options, func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Etag", `"own"`) })
		warm(h, "/")
		shared := get(h, "/")
		require.Contains(t, shared.control, "s-maxage=60")
		require.Equal(t, http.StatusNotModified, get(h, "/", "If-None-Match", shared.header.Get("Etag")).code)

		private := get(h, "/", "Cookie", "editor=ann")
		require.Equal(t, "hit", private.status)
		require.Equal(t, privateControl, private.control)
		require.Equal(t, `"own"`, private.header.Get("Etag"), "for If-Match")
	})
}

func TestOnlyAPageThatProxiesMayServeLosesItsOwnETag(t *testing.T) {
	for control, stays := range map[string]bool{"no-cache": true, "public, max-age=2": false, "max-age=0, s-maxage=2": false} {
		h := newShop(t).page(Options{}, func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Etag", `"own"`)
			w.Header().Set(cacheControl, control)
		})
		etag := warm(h, "/").header.Get("Etag")
		require.Equal(t, stays, etag == `"own"`, control)
	}
}
