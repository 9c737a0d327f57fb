package pagecache

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"runtime/pprof"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.opentelemetry.io/otel/trace"

	"github.com/leasecache/leasecache/client/store"
	"github.com/leasecache/leasecache/internal/test/bubble"
)

func nobody(*http.Request) bool { return false }

func showRequest(w http.ResponseWriter, r *http.Request) {
	fmt.Fprint(w, r.Header, r.RemoteAddr, r.URL, r.Form, r.TLS, r.Trailer, w.Header())
}

// W4: 1 Ann sends something that is not in the key. 2 The handler writes it into the page. 3 Bob hits.
func TestSchedule_W4_TheHandlerSeesOnlyTheKey(t *testing.T) {
	h := newShop(t).page(Options{Personal: nobody}, showRequest)
	outer := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		name := r.Header.Get("X-Name")
		r.RemoteAddr = name
		r.URL.Fragment = name
		r.Form = map[string][]string{"user": {name}}
		r.TLS = &tls.ConnectionState{ServerName: name}
		w.Header().Set("X-User", name)
		h.ServeHTTP(w, r)
	})
	warm(outer, "/", "X-Name", "Zelda", "Cookie", "Zelda", "Authorization", "Zelda", "Accept-Encoding", "Zelda")
	got := get(outer, "/", "X-Name", "Bob")
	require.Equal(t, "hit", got.status)
	require.NotContains(t, fmt.Sprint(got), "Zelda")
}

func TestEachInputHasItsOwnPage(t *testing.T) {
	h := newShop(t).page(Options{Vary: []string{"x-a", "X-B"}}, func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, "%q", []any{r.Host, r.RequestURI, r.URL.String(), r.Pattern, r.PathValue("id"), r.PathValue("*"), r.Header, r.TLS})
	})
	changes := []func(r *http.Request){
		func(*http.Request) {},
		func(r *http.Request) { r.Host = "other" },
		func(r *http.Request) { r.RequestURI = "/stripped/" },
		func(r *http.Request) { r.URL.Scheme = "https" },
		func(r *http.Request) { r.URL.Host = "other" },
		func(r *http.Request) { r.URL.Path = "/a/b" },
		func(r *http.Request) { r.URL.Path, r.URL.RawPath = "/a/b", "/a%2Fb" },
		func(r *http.Request) { r.URL.RawQuery = "q=\r\n \x00\xff" },
		func(r *http.Request) { r.Pattern = "/{id...}" },
		func(r *http.Request) { r.Pattern = "/{id...}"; r.SetPathValue("id", "7") },
		func(r *http.Request) { r.Pattern = "/{id:[0-9]{2}}/*"; r.SetPathValue("id", "7") },
		func(r *http.Request) { r.Pattern = "/{id:[0-9]{2}}/*"; r.SetPathValue("*", "7") },
		func(r *http.Request) { r.TLS = new(tls.ConnectionState) },
		func(r *http.Request) { r.Header.Set("Accept-Encoding", "br, gzip") },
		func(r *http.Request) { r.Header.Set(forwardedProto, "http") },
		func(r *http.Request) { r.Header.Set(forwardedProto, "https, http") },
		func(r *http.Request) { r.Header["X-A"] = []string{""} },
		func(r *http.Request) { r.Header["X-A"] = []string{"1", "2"} },
		func(r *http.Request) { r.Header["X-A"] = []string{"12"} },
		func(r *http.Request) { r.Header["X-A"], r.Header["X-B"] = []string{"1"}, []string{"2"} },
	}
	seen := make(map[string]bool)
	for i, change := range changes {
		var got reply
		for range 3 {
			r := request("/")
			change(r)
			got = serve(h, r)
		}
		require.Equal(t, "hit", got.status, i)
		require.Equal(t, "X-A, X-B, Accept, Accept-Language", got.header.Get("Vary"))
		require.False(t, seen[got.body], "change %d has got another page: %s", i, got.body)
		seen[got.body] = true
	}
}

// W5: 1 The staff's handler stores its page for a URL. 2 The guests' handler has the same URL, and hits.
func TestSchedule_W5_TwoHandlersShareNoPage(t *testing.T) {
	s := newShop(t)
	role := func(name, text string) http.Handler {
		return Handler(s.client, name, s.bare(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, text) }), Options{})
	}
	require.Equal(t, "hit", warm(role("staff", "secret"), "/").status)
	require.Equal(t, "public[0]", warm(role("guests", "public"), "/").body)
	got := warm(role("staff", "public"), "/")
	require.Equal(t, "public[0]", got.body)
	require.Equal(t, "fwd=bypass; detail=setup", got.status)
	s.warnsOnce("once for each name")
}

func TestARequestWithCredentialsIsPersonal(t *testing.T) {
	h := newShop(t).page(Options{Shared: time.Minute}, showRequest)
	warm(h, "https://shop/")
	certified := request("https://shop/", "X-Name", "ann")
	certified.TLS.PeerCertificates = []*x509.Certificate{new(x509.Certificate)}
	for _, r := range []*http.Request{request("https://shop/", "Cookie", "ann"), request("https://shop/", "Authorization", "ann"), certified} {
		got := serve(h, r)
		require.Contains(t, got.body, "[ann]")
		require.Equal(t, "fwd=bypass; detail=personal", got.status)
		require.Equal(t, privateControl, got.control)
	}
}

type (
	user    string
	userKey struct{}
)

func asUser(name string) *http.Request {
	return request("/").WithContext(context.WithValue(context.Background(), userKey{}, user(name)))
}

func greet(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, r.Context().Value(userKey{})) }

// W6: 1 A layer further out puts Ann into the context. 2 The handler greets her. 3 Bob waits for that rendering, or hits.
func TestSchedule_W6_AContextValue(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newShop(t)
		h := s.page(Options{Shared: time.Minute}, slowly(greet))
		for range 3 {
			for i, got := range together(8, func(i int) reply { return serve(h, asUser(fmt.Sprint(i))) }) {
				require.Equal(t, fmt.Sprint(i, "[0]"), got.body)
				require.Equal(t, privateControl, got.control)
				require.Empty(t, got.header.Get("Etag"))
			}
			time.Sleep(longPause)
		}
		s.warnsOnce("pagecache.user")
	})
}

func TestHarmlessContextValuesCostNoHit(t *testing.T) {
	isUser := func(value any) bool { return value == user("ann") }
	h := newShop(t).page(Options{Harmless: isUser}, func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithTimeout(r.Context(), time.Minute)
		defer cancel()
		label, _ := pprof.Label(ctx, "route")
		fmt.Fprint(w, label, trace.SpanContextFromContext(ctx).IsRemote(), ctx.Value(userKey{}), ctx.Value(nil))
	})
	ctx, cancel := context.WithCancel(asUser("ann").Context())
	defer cancel()
	ctx = pprof.WithLabels(ctx, pprof.Labels("route", "page"))
	ctx = trace.ContextWithRemoteSpanContext(ctx, trace.SpanContext{})
	var got reply
	for range 3 {
		got = serve(h, request("/").WithContext(ctx))
	}
	require.Equal(t, "hit", got.status)
	require.Contains(t, got.body, "page")
}

// W7: 1 Ann and Bob miss together. 2 The handler makes something for one visitor. 3 Both get it.
func TestSchedule_W7_AResponseForOneVisitor(t *testing.T) {
	for _, c := range []struct{ name, value, detail string }{
		{"Set-Cookie", "session=1", "cookie"},
		{"set-cookie", "session=1", "cookie"},
		{"Cache-Control", `max-age=5, PRIVATE="x"`, "private"},
		{"Cache-Control", "no-store", "private"},
		{"CDN-Cache-Control", "no-store", "private"},
		{"Vary", "*", "private"},
		{"Content-Security-Policy", "script-src 'nonce-1'", "nonce"},
		{"Content-Security-Policy-Report-Only", "script-src 'NONCE-1'", "nonce"},
	} {
		bubble.Test(t, func(t *testing.T) {
			h := newShop(t).page(Options{Shared: time.Minute}, slowly(func(w http.ResponseWriter, _ *http.Request) {
				w.Header()[c.name] = []string{c.value}
				fmt.Fprint(w, rand.Text())
			}))
			seen := make(map[string]bool)
			for range 2 {
				for _, got := range together(8, func(int) reply { return get(h, "/") }) {
					require.False(t, seen[got.body], c)
					require.Contains(t, got.status, "detail="+c.detail, c)
					require.NotContains(t, got.control, "s-maxage", c)
					seen[got.body] = true
				}
				time.Sleep(longPause)
			}
		})
	}
}

func TestAHandlerWithAStoreRunsOnceForEachRequest(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newShop(t)
		views := store.NewCounter[string](s.client, "views", time.Hour)
		h := s.page(Options{}, slowly(func(w http.ResponseWriter, r *http.Request) {
			n, err := views.Add(r.Context(), "page", 1)
			assert.NoError(t, err)
			fmt.Fprint(w, n)
		}))
		seen := make(map[string]bool)
		for range 3 {
			for _, got := range together(8, func(int) reply { return get(h, "/") }) {
				seen[got.body] = true
			}
			time.Sleep(longPause)
		}
		require.Len(t, seen, 24)
		require.EqualValues(t, 24, s.runs.Load())
	})
}

// W7: 1 A page is stored. 2 A layer further out gives Ann a cookie, or a policy with a nonce. 3 Her response must fit that header.
func TestSchedule_W7_TheHeadersOfAnOuterLayerStayWithTheirVisitor(t *testing.T) {
	s := newShop(t)
	h := s.page(Options{Shared: time.Minute}, nil)
	setting := func(name, value string) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set(name, value)
			h.ServeHTTP(w, r)
		})
	}
	got := warm(setting("Set-Cookie", "session=ann"), "/")
	require.Equal(t, "hit", got.status)
	require.Equal(t, privateControl, got.control)
	require.Empty(t, get(h, "/").header["Set-Cookie"])

	got = warm(setting("Content-Security-Policy", "script-src 'nonce-1'"), "/")
	require.Equal(t, "fwd=bypass; detail=nonce", got.status)
	s.warnsOnce("hashes")
}

func TestAPageThatVariesByAnUnnamedHeader(t *testing.T) {
	s := newShop(t)
	h := s.page(Options{}, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Vary", "x-language")
		fmt.Fprint(w, r.Header.Get("X-Language"))
	})
	require.Equal(t, "de[0]", warm(h, "/", "X-Language", "de").body)
	require.Equal(t, "hit", warm(h, "/").status)
	require.Equal(t, "ru[0]", get(h, "/", "X-Language", "ru").body)
	s.warnsOnce("X-Language")
}

// W8: 1 Ann passes a check of access around the page. 2 A proxy keeps the response. 3 A guest asks the proxy.
func TestSchedule_W8_APageThatNeededALoginIsNotShared(t *testing.T) {
	h := newShop(t).page(Options{Personal: nobody, Shared: time.Minute}, nil)
	for _, credential := range []string{"Cookie", "Authorization"} {
		got := warm(h, "/", credential, "ann")
		require.Equal(t, "hit", got.status)
		require.Equal(t, privateControl, got.control)
	}
}

func TestTheHeadersOfASharedPage(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		h := newShop(t).page(Options{Shared: 3 * time.Second}, func(w http.ResponseWriter, r *http.Request) {
			pause, _ := time.ParseDuration(r.FormValue("pause"))
			time.Sleep(pause)
			w.Header()["Vary"] = []string{"X-A", "X-B"}
			w.Header().Set("Content-Encoding", "gzip")
		})
		got := warm(h, "/")
		require.Equal(t, "max-age=0, s-maxage=3, stale-while-revalidate=0", got.control)
		require.Equal(t, []string{"X-A, X-B, Cookie, Authorization, Accept-Encoding"}, got.header["Vary"])
		require.True(t, strings.HasPrefix(got.header.Get("Etag"), `W/"`))
		require.Contains(t, warm(h, "/", forwardedProto, "https").header.Get("Vary"), forwardedProto)
		get(h, "/?pause=1500ms")
		get(h, "/?pause=3s")
		require.Contains(t, get(h, "/?pause=1500ms").control, "s-maxage=2,")
		require.Equal(t, privateControl, get(h, "/?pause=3s").control)
	})
}

func TestAContextValueThatTheRenderingLackedMakesARequestPersonal(t *testing.T) {
	s := newShop(t)
	h := s.page(Options{}, greet)
	require.Equal(t, "hit", warm(h, "/").status)
	got := serve(h, asUser("ann"))
	require.Equal(t, "ann[0]", got.body)
	require.Equal(t, "fwd=bypass; detail=context-value", got.status)
	require.Equal(t, "hit", get(h, "/").status)
	s.warnsOnce("pagecache.userKey")
}

func TestAnOuterLayersPrivateStays(t *testing.T) {
	h := newShop(t).page(Options{}, func(w http.ResponseWriter, _ *http.Request) { w.Header().Add(cacheControl, "max-age=60") })
	got := warm(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set(cacheControl, "private")
		h.ServeHTTP(w, r)
	}), "/")
	require.Equal(t, []string{"private", "max-age=60"}, got.header[cacheControl])
}

func TestARedirectThatVariesByAnUnnamedHeader(t *testing.T) {
	s := newShop(t)
	h := s.page(Options{}, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Vary", "Accept-Language")
		http.Redirect(w, r, "/"+r.Header.Get("Accept-Language"), http.StatusFound)
	})
	require.Equal(t, "/de", get(h, "/", "Accept-Language", "de").header.Get("Location"))
}

func TestARequestForAFragmentNeedsVary(t *testing.T) {
	for _, name := range []string{"HX-Request", "Turbo-Frame", "X-Inertia"} {
		show := func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, r.Header.Get(name)) }
		for want, o := range map[string]Options{"fwd=bypass; detail=vary": {}, "hit": {Vary: []string{name}}} {
			s := newShop(t)
			h := s.page(o, show)
			require.Equal(t, "hit", warm(h, "/").status)
			got := warm(h, "/", name, "true")
			require.Equal(t, []string{"true[0]", want}, []string{got.body, got.status})
			require.Contains(t, got.header.Get("Vary"), http.CanonicalHeaderKey(name))
			require.Equal(t, o.Vary == nil, strings.Contains(s.log.String(), http.CanonicalHeaderKey(name)))
		}
	}
}

// The tests with the real routers are in docs/examples/frameworks/sites.
func TestARouteWithAnotherFieldIsUnknown(t *testing.T) {
	require.Equal(t, `"/a"`, describeRoute(&struct{ RoutePath string }{"/a"}, false))
	require.Equal(t, unknownRoute, describeRoute(&struct{ RoutePath, user string }{"/a", "ann"}, false))
	require.Equal(t, unknownRoute, describeRoute([]string{"ann"}, false))
}
