package sites

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/alexedwards/scs/v2"
	"github.com/gin-gonic/gin"
	"github.com/go-chi/chi/v5"
	"github.com/gorilla/mux"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/client/clienttest"
	"github.com/leasecache/leasecache/client/pagecache"
)

func init() {
	gin.SetMode(gin.ReleaseMode)
	gin.DefaultWriter = io.Discard
}

// world has one site with cached pages, and one without.
type world struct {
	wrapped, bare Site
	client        *client.Client
	version       atomic.Int64
}

func newWorld(t *testing.T) *world {
	w := &world{client: clienttest.New(t)}
	names := cache.New(w.client, "name", func(_ context.Context, id string) (string, error) {
		if id == "none" {
			return "", cache.ErrNotFound
		}
		return fmt.Sprint("product ", id, ", version ", w.version.Load()), nil
	})
	w.bare = Site{names, func(_ string, next http.Handler, _ pagecache.Options) http.Handler { return next }}
	w.wrapped = Site{names, func(name string, next http.Handler, o pagecache.Options) http.Handler {
		return pagecache.Handler(w.client, name, next, o)
	}}
	return w
}

// visitor returns the status, the type and the body of a response.
type visitor func(method, path string, header http.Header) (seen string, isHit bool)

func serve(t *testing.T, h http.Handler) visitor {
	server := httptest.NewServer(h)
	t.Cleanup(server.Close)
	return func(method, path string, header http.Header) (string, bool) {
		r, _ := http.NewRequest(method, server.URL+path, nil) // the tests have valid paths
		r.Host = "shop.test"
		r.Header = header
		got, err := server.Client().Do(r)
		if !assert.NoError(t, err) {
			return "", false
		}
		defer got.Body.Close()
		body, err := io.ReadAll(got.Body)
		assert.NoError(t, err)
		return fmt.Sprintln(got.StatusCode, got.Header["Content-Type"], string(body)), got.Header.Get("Cache-Status") == "Leasecache; hit"
	}
}

func logIn(t *testing.T, sessions *scs.SessionManager, user string) http.Header {
	ctx, err := sessions.Load(t.Context(), "")
	require.NoError(t, err)
	sessions.Put(ctx, "user", user)
	token, _, err := sessions.Commit(ctx)
	require.NoError(t, err)
	return http.Header{"Cookie": {"session=" + token}}
}

func TestWrappedHandlersAgreeWithBareOnes(t *testing.T) {
	sessions := scs.New()
	ann, bob := logIn(t, sessions, "Ann"), logIn(t, sessions, "Bob")
	for name, recipe := range map[string]func(Site) http.Handler{
		"chi": Site.Chi, "gorilla": Site.Gorilla, "gin": Site.Gin, "echo": Site.Echo, "templ": Site.Templ, "htmx": Site.Htmx, "logger": Site.Logger,
		"scs":       func(s Site) http.Handler { return s.Scs(sessions) },
		"click ids": func(s Site) http.Handler { return WithoutClickIDs(s.Chi()) },
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			bare, wrapped := serve(t, recipe(w.bare)), serve(t, recipe(w.wrapped))
			// compare waits for a hit, because a busy machine may turn a Flush into a stream.
			compare := func(method, pattern string, header http.Header, hits bool) {
				for i, end := 0, time.Now().Add(time.Minute); ; i++ {
					path := strings.Replace(pattern, "@", rand.Text(), 1)
					want, _ := bare(method, path, header)
					got, isHit := wrapped(method, path, header)
					require.Equal(t, want, got, "%s %s %v", method, path, header)
					require.True(t, hits || !isHit, "%s %s %v is a hit", method, path, header)
					if i >= 3 && isHit == hits {
						return
					}
					require.True(t, time.Now().Before(end), "%s %s %v is no hit", method, path, header)
				}
			}
			for range 2 {
				for _, path := range []string{"/product/7", "/product/8", "/product/none"} {
					compare("GET", path, nil, true)
				}
				asForGet := http.Header{"Accept-Encoding": {"gzip"}}
				compare("HEAD", "/product/7", asForGet, name != "gin" && name != "echo") // those have no such route
				compare("POST", "/product/7", nil, false)
				compare("GET", "/product/7?a=1&fbclid=@", nil, name == "click ids")
				compare("GET", "/product/7", http.Header{"X-Forwarded-Proto": {"https"}}, true)
				compare("GET", "/product/7", http.Header{"Hx-Request": {"true"}}, name == "htmx")
				compare("GET", "/product/7", http.Header{"Hx-Request": {"true"}, "Hx-Boosted": {"true"}}, name == "htmx")
				compare("GET", "/product/7", http.Header{"Cookie": {"_ga=1"}}, name == "scs")
				compare("GET", "/product/7", ann, false)
				compare("GET", "/product/7", bob, false)
				w.version.Add(1)
				require.NoError(t, w.wrapped.Names.Invalidate(t.Context(), "7"))
			}
		})
	}
}

// W12: 1 A layer further out adds Ann's id to the path values of /me. 2 Bob asks for /me.
func TestSchedule_W12_PathValuesOfAnOuterLayer(t *testing.T) {
	for _, o := range []pagecache.Options{{}, {Harmless: func(any) bool { return true }}} {
		s := newWorld(t).wrapped
		page := func(name string, user func(*http.Request) string) http.Handler {
			return s.Cached(name, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				time.Sleep(20 * time.Millisecond) // the crowd arrives before the router is known
				s.show(r.Context(), w, user(r), "")
			}), o)
		}
		ofChi := page("chi", func(r *http.Request) string { return chi.URLParam(r, "user") })
		ofGorilla := page("gorilla", func(r *http.Request) string { return mux.Vars(r)["user"] })
		router := chi.NewRouter()
		router.Get("/chi", func(w http.ResponseWriter, r *http.Request) {
			chi.RouteContext(r.Context()).URLParams.Add("user", r.Header.Get("X-User"))
			ofChi.ServeHTTP(w, r)
		})
		router.Get("/gorilla", func(w http.ResponseWriter, r *http.Request) {
			ofGorilla.ServeHTTP(w, mux.SetURLVars(r, map[string]string{"user": r.Header.Get("X-User")}))
		})
		visit := serve(t, router)
		var crowd sync.WaitGroup
		for i := range 16 {
			crowd.Go(func() {
				for range 5 {
					got, _ := visit("GET", []string{"/chi", "/gorilla"}[i%2], http.Header{"X-User": {fmt.Sprint(i)}})
					assert.Contains(t, got, fmt.Sprint("product ", i, ","))
				}
			})
		}
		crowd.Wait()
	}
}

// W13: 1 A wrapped subrouter blocks some addresses. 2 Its pages begin to hit. 3 Its guard no longer runs.
func TestSchedule_W13_RoutingInsideTheHandler(t *testing.T) {
	for _, isAllowed := range []bool{false, true} {
		w := newWorld(t)
		router := chi.NewRouter()
		router.Mount("/shop", w.wrapped.Cached("shop", w.bare.Chi(), pagecache.Options{Harmless: func(any) bool { return isAllowed }}))
		visit := serve(t, router)
		for i := range 4 {
			got, isHit := visit("GET", "/shop/product/7", nil)
			require.Contains(t, got, "product 7,")
			require.Equal(t, isAllowed && i >= 2, isHit)
		}
		require.Equal(t, isAllowed, w.client.Stats().Warnings["page"] == 0)
	}
}

func TestANewProcessGivesNobodyThePageOfGuests(t *testing.T) {
	s := newWorld(t).wrapped
	process := func() visitor {
		page := s.Cached("me", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			s.show(r.Context(), w, "of "+mux.Vars(r)["user"], "")
		}), pagecache.Options{})
		return serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if user := r.Header.Get("X-User"); user != "" {
				r = mux.SetURLVars(r, map[string]string{"user": user})
			}
			page.ServeHTTP(w, r)
		}))
	}
	guest := process()
	for i := range 3 {
		_, isHit := guest("GET", "/", nil)
		require.Equal(t, i == 2, isHit)
	}
	got, _ := process()("GET", "/", http.Header{"X-User": {"Ann"}})
	require.Contains(t, got, "of Ann")
}
