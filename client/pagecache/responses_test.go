package pagecache

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/internal/base"
	"github.com/leasecache/leasecache/internal/test/bubble"
)

func TestOnlyWholePagesAreStored(t *testing.T) {
	s := newShop(t)
	h := s.page(Options{Shared: time.Minute}, func(w http.ResponseWriter, r *http.Request) {
		status := http.StatusOK
		_, _ = fmt.Sscan(r.FormValue("status"), &status) // most requests have none
		if r.FormValue("short") != "" {
			w.Header().Set("Content-Length", "100")
		}
		w.WriteHeader(http.StatusEarlyHints)
		w.WriteHeader(status)
		fmt.Fprint(w, r.Method)
	})
	head := func() reply { return serve(h, httptest.NewRequest(http.MethodHead, "/", nil)) }
	etag := head().header.Get("Etag")
	require.Equal(t, "fwd=miss; detail=special-request", head().status)
	got := get(h, "/")
	require.Equal(t, "fwd=miss; stored", got.status)
	require.Equal(t, "GET[0]", got.body)
	require.Equal(t, etag, got.header.Get("Etag"))
	require.Equal(t, "hit", head().status)

	require.Equal(t, "fwd=method", serve(h, httptest.NewRequest(http.MethodPost, "/", nil)).status)
	for _, name := range []string{"Range", "Upgrade", "If-Match", "If-Unmodified-Since", "Accept"} {
		require.Equal(t, "fwd=bypass; detail=special-request", get(h, "/", name, "text/event-stream").status, name)
	}
	got = warm(h, "/?status=404", "If-None-Match", "*")
	require.Equal(t, "hit", got.status)
	require.Equal(t, http.StatusNotFound, got.code)
	for query, detail := range map[string]string{"status=302": "status", "status=503": "status", "status=401": "login", "short=1": "incomplete"} {
		got := warm(h, "/?"+query)
		require.Contains(t, got.status, "detail="+detail)
		require.Equal(t, privateControl, got.control)
	}
	s.warnsOnce("demands a login")
}

// W9: 1 Ann leaves. 2 Her handler stops halfway. 3 Bob gets that half.
func TestSchedule_W9_AVisitorLeaves(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newShop(t)
		h := s.page(Options{}, func(w http.ResponseWriter, r *http.Request) {
			select {
			case <-r.Context().Done():
			case <-time.After(time.Second):
				fmt.Fprint(w, "whole")
			}
		})
		get(h, "/")
		replies := together(2, func(i int) reply {
			ctx, cancel := context.WithTimeout(t.Context(), []time.Duration{time.Second / 2, time.Minute}[i])
			defer cancel()
			time.Sleep(time.Duration(i) * time.Millisecond)
			return serve(h, request("/").WithContext(ctx))
		})
		require.Equal(t, "fwd=miss; detail=incomplete", replies[0].status)
		require.Equal(t, "whole[0]", replies[1].body)
		require.Equal(t, "whole[0]", get(h, "/").body)
	})
}

// lateTimer is a context whose timer has not fired yet.
type lateTimer struct {
	context.Context
	deadline time.Time
}

func (c lateTimer) Deadline() (time.Time, bool) { return c.deadline, true }

func TestSchedule_W9_AServiceNoticesTheDeadlineFirst(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		h := newShop(t).page(Options{}, func(w http.ResponseWriter, r *http.Request) {
			if end, ok := r.Context().Deadline(); ok {
				time.Sleep(time.Until(end))
			} else {
				fmt.Fprint(w, "whole")
			}
		})
		get(h, "/")
		ctx := lateTimer{t.Context(), time.Now().Add(time.Second)}
		require.Equal(t, "fwd=miss; detail=incomplete", serve(h, request("/").WithContext(ctx)).status)
		require.Equal(t, "whole[0]", get(h, "/").body)
	})
}

func TestAPanicReachesItsOwnRequest(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		h := newShop(t).page(Options{}, slowly(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }))
		began := time.Now()
		together(4, func(int) reply {
			assert.PanicsWithValue(t, http.ErrAbortHandler, func() { get(h, "/") })
			return reply{}
		})
		require.Less(t, time.Since(began), time.Second)
	})
}

func TestStreamsDoNotWaitForEachOther(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		h := newShop(t).page(Options{}, slowly(func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprint(w, "first")
			assert.NoError(t, http.NewResponseController(w).Flush())
			time.Sleep(time.Minute)
		}))
		began := time.Now()
		for _, got := range together(6, func(int) reply { return get(h, "/") }) {
			require.Equal(t, "first[0]", got.body)
			require.Equal(t, privateControl, got.control)
		}
		require.Less(t, time.Since(began), time.Minute+time.Second)
	})
}

func TestTrailersAndDeadlinesReachTheServer(t *testing.T) {
	s := newShop(t)
	server := httptest.NewServer(s.page(Options{}, func(w http.ResponseWriter, _ *http.Request) {
		assert.NoError(t, http.NewResponseController(w).SetWriteDeadline(time.Now().Add(time.Hour)))
		w.Header().Set("Trailer", "x-sum")
		fmt.Fprint(w, "body")
		w.Header().Set("X-Sum", "1")
		w.Header().Set(http.TrailerPrefix+"X-Late", "2")
	}))
	defer server.Close()
	got, err := server.Client().Get(server.URL)
	require.NoError(t, err)
	defer got.Body.Close()
	body, err := io.ReadAll(got.Body)
	require.NoError(t, err)
	require.Equal(t, "body[0]", string(body))
	require.Equal(t, http.Header{"X-Sum": {"1"}, "X-Late": {"2"}}, got.Trailer)
}

func TestPastALimitAPageIsServedUncached(t *testing.T) {
	s := newShop(t)
	h := s.page(Options{}, func(w http.ResponseWriter, r *http.Request) {
		var bytes, parts int
		_, _ = fmt.Sscanf(r.URL.Path, "/%d/%d", &bytes, &parts) // the long URLs have neither
		for id := range parts {
			_, err := s.products.Get(r.Context(), 1+id)
			assert.NoError(t, err)
		}
		fmt.Fprint(w, strings.Repeat("x", max(bytes-len("[0]"), 0)))
	})
	for target, want := range map[string]string{
		"/" + strings.Repeat("x", maxURL-1): "hit",
		"/" + strings.Repeat("x", maxURL):   "fwd=bypass; detail=long-url",
		fmt.Sprintf("/%d/1024", maxBody):    "hit",
		fmt.Sprintf("/%d/1", maxBody+1):     "fwd=bypass; detail=large-body",
		"/3/1025":                           "fwd=bypass; detail=bad-parts",
	} {
		first := get(h, target)
		got := warm(h, target)
		if strings.HasSuffix(want, "large-body") {
			require.Equal(t, strings.Replace(want, "bypass", "miss", 1), first.status)
		}
		require.Contains(t, got.status, strings.TrimPrefix(want, "fwd=bypass"))
		require.Equal(t, first.body, got.body)
		require.True(t, strings.HasSuffix(got.body, "[0]"))
	}
	require.Equal(t, 2, strings.Count(s.log.String(), "cause=page"))
}

func TestInvalidArgumentsCacheNothing(t *testing.T) {
	for name, o := range map[string]Options{
		"":        {},
		"product": {},
		"ttl":     {TTL: -1},
		"both":    {Shared: time.Second, Vary: []string{"Accept-Language"}},
	} {
		s := newShop(t)
		got := warm(Handler(s.client, name, s.bare(nil), o), "/")
		require.Equal(t, reply{http.StatusOK, got.header, "[0]", "fwd=bypass; detail=setup", privateControl}, got, name)
		s.warnsOnce("cure=")
	}
	strict := newShop(t).server.Client(client.Options{Strict: true, Logger: slog.New(slog.DiscardHandler)})
	require.Panics(t, func() { Handler(strict, "page", http.NotFoundHandler(), Options{TTL: -1}) })
}

func TestDecodeUndoesEncodeAndSurvivesDamage(t *testing.T) {
	header := http.Header{"Content-Type": {}, "Link": {"", "\x00\r\n"}}
	stored := encode(http.StatusNotFound, header, []byte("\x00body"))
	p, err := decode(base.Value{Data: stored})
	require.NoError(t, err)
	require.Equal(t, &page{p.etag, http.StatusNotFound, header, []byte("\x00body"), p.size}, p)

	for end := range len(stored) - len(p.body) {
		_, err := decode(base.Value{Data: stored[:end]})
		require.ErrorIs(t, err, errNoPage, end)
	}
	rng := rand.New(rand.NewPCG(1, 2))
	for range 5000 {
		damaged := []byte(string(stored))
		damaged[rng.IntN(len(damaged))] = byte(rng.Uint32())
		if p, err := decode(base.Value{Data: damaged}); err == nil {
			require.True(t, isCachedStatus(p.status))
		}
	}
}

// firstStatus passes on no second status, as the writers of frameworks do.
type firstStatus struct{ http.ResponseWriter }

func (firstStatus) WriteHeader(int) {}

// W9: 1 A template writes half a page, and fails. 2 The handler reports that, but the status is already 200. 3 Bob gets that half.
func TestSchedule_W9_HalfAPageBeforeAnError(t *testing.T) {
	for name, fail := range map[string]func(http.ResponseWriter){
		"a status":    func(w http.ResponseWriter) { w.WriteHeader(http.StatusBadGateway) },
		"http.Error":  func(w http.ResponseWriter) { http.Error(w, "failed", http.StatusBadRequest) },
		"a framework": func(w http.ResponseWriter) { http.Error(firstStatus{w}, "failed", http.StatusInternalServerError) },
		"no-store":    func(w http.ResponseWriter) { w.Header().Set(cacheControl, "no-store") },
	} {
		s := newShop(t)
		h := s.page(Options{}, func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprint(w, "half")
			if s.runs.Load() == 2 {
				fail(w)
			} else {
				fmt.Fprint(w, " and the rest")
			}
		})
		require.Equal(t, "half and the rest[0]", warm(h, "/").body, name)
	}
}

func TestAHandlersOwnETagStaysAndConfirmsNothing(t *testing.T) {
	h := newShop(t).page(Options{}, func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("ETag", `"v7"`) })
	for _, want := range []string{"fwd=miss; detail=first-request", "fwd=miss; stored", "hit"} {
		got := get(h, "/", "If-None-Match", `"v7"`)
		require.Equal(t, reply{http.StatusOK, got.header, "[0]", want, privateControl}, got)
		require.Equal(t, []string{`"v7"`}, got.header["Etag"])
	}
}

// timedFlush notes when it was flushed.
type timedFlush struct {
	http.ResponseWriter
	at time.Time
}

func (w *timedFlush) Flush() { w.at = time.Now() }

func TestAFlushWaitsForTheEndOfItsHandler(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		h := newShop(t).page(Options{}, func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Type", "text"+r.URL.Path)
			w.(http.Flusher).Flush()
			pause, _ := time.ParseDuration(r.URL.RawQuery)
			time.Sleep(pause)
		})
		require.Equal(t, "hit", warm(h, "/html?49ms").status)
		for target, delay := range map[string]time.Duration{"/html?1s": flushDelay, "/event-stream?1ms": 0} {
			w, began := &timedFlush{ResponseWriter: httptest.NewRecorder()}, time.Now()
			h.ServeHTTP(w, request(target))
			require.Equal(t, delay, w.at.Sub(began), target)
			require.Contains(t, w.Header().Get(cacheStatus), "detail=stream")
		}
	})
}
