package pagecache

import (
	"fmt"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAPageForOutsidersIsNotTheOneForStaff(t *testing.T) {
	for _, name := range relayHeaders {
		h := newShop(t).page(Options{}, func(w http.ResponseWriter, r *http.Request) {
			if r.Header.Get(name) == "" {
				fmt.Fprint(w, "staff")
			}
			fmt.Fprint(w, r.Header.Get(name))
		})
		require.Equal(t, "staff[0]", warm(h, "/").body)
		warm(h, "/", name, "192.0.2.1")
		outsider := get(h, "/", name, "192.0.2.2")
		require.Equal(t, "hit", outsider.status, name)
		require.Regexp(t, `^(for=)?unknown\[0]$`, outsider.body, name)
		require.Equal(t, "staff[0]", get(h, "/").body)
	}
}

func TestAPageVariesByAccept(t *testing.T) {
	for name, values := range map[string][]string{"Accept": {"text/html", "application/json"}, "Accept-Language": {"en", "de"}} {
		echo := func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, r.Header.Get(name)) }
		h, ignoring := newShop(t).page(Options{}, echo), newShop(t).page(Options{IgnoreAccept: true}, echo)
		named := newShop(t).page(Options{IgnoreAccept: true, Vary: []string{name}}, echo)
		warm(ignoring, "/")
		for _, value := range values {
			got := warm(h, "/", name, value)
			require.Equal(t, []string{"hit", value + "[0]", "Accept, Accept-Language"}, []string{got.status, got.body, got.header.Get("Vary")})
			got = get(ignoring, "/", name, value)
			require.Equal(t, []string{"hit", "[0]", ""}, []string{got.status, got.body, got.header.Get("Vary")})
			got = warm(named, "/", name, value)
			require.Equal(t, []string{"hit", value + "[0]", name}, []string{got.status, got.body, got.header.Get("Vary")})
		}
	}
}

func TestAPageEndsWithItsMaxAge(t *testing.T) {
	for control, life := range map[string]time.Duration{
		"max-age=5":                  5 * time.Second,
		`public, Max-Age="300"`:      300 * time.Second,
		"max-age=5, s-maxage=20":     20 * time.Second,
		"max-age=0":                  400 * time.Second,
		"no-cache":                   400 * time.Second,
		"max-age=999999999999999999": 400 * time.Second,
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newShop(t)
			h := s.page(Options{TTL: 400 * time.Second}, func(w http.ResponseWriter, _ *http.Request) { w.Header().Set(cacheControl, control) })
			warm(h, "/")
			runs := s.runs.Load()
			time.Sleep(life / 2)
			require.Equal(t, "hit", warm(h, "/").status, control)
			require.Equal(t, runs, s.runs.Load(), control)
			time.Sleep(life/2 + time.Millisecond)
			get(h, "/")
			require.Equal(t, runs+1, s.runs.Load(), control)
		})
	}
}
