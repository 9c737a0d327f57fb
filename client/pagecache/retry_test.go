package pagecache

import (
	"context"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client/store"
	"github.com/leasecache/leasecache/internal/test/bubble"
)

// crowd sends requests a microsecond apart. Each has its number in the header X-Key.
func crowd(h http.Handler, size int) []reply {
	return together(size, func(i int) reply {
		time.Sleep(time.Duration(i) * time.Microsecond)
		return get(h, "/", "X-Key", fmt.Sprint(i))
	})
}

func TestACrowdSharesARenderingAfterAFailure(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newShop(t)
		h := s.page(Options{}, slowly(func(w http.ResponseWriter, _ *http.Request) {
			if s.runs.Load() == 1 {
				w.WriteHeader(http.StatusServiceUnavailable)
			}
		}))
		get(h, "/")
		time.Sleep(shortPause)
		crowd(h, 20)
		require.EqualValues(t, 3, s.runs.Load(), "the failure, a first request, and the page")
	})
}

func TestACrowdSharesARenderingAfterAnUncachedPart(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newShop(t)
		counter := store.NewCounter[string](s.client, "counter", time.Hour)
		h := s.page(Options{}, slowly(func(_ http.ResponseWriter, r *http.Request) {
			if s.runs.Load() == 2 {
				_, err := counter.Add(r.Context(), "page", 1)
				assert.NoError(t, err)
			}
		}))
		get(h, "/")
		require.Contains(t, get(h, "/").status, uncachedPart.detail)
		time.Sleep(shortPause)
		crowd(h, 20)
		// Readers do not wait for the lease of a key whose last load was not cached. They share two loads beside it.
		require.EqualValues(t, 6, s.runs.Load(), "those two, a first request, the page, and two shared loads")
	})
}

func TestACrowdSharesARenderingAfterARefusal(t *testing.T) {
	refusals := map[string]func(http.ResponseWriter){
		"redirect": func(w http.ResponseWriter) { w.WriteHeader(http.StatusFound) },
		"cookie":   func(w http.ResponseWriter) { w.Header().Set("Set-Cookie", "queue=1") },
		"no-store": func(w http.ResponseWriter) { w.Header().Set(cacheControl, "no-store") },
	}
	for name, refuse := range refusals {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				s := newShop(t)
				h := s.page(Options{}, slowly(func(w http.ResponseWriter, _ *http.Request) {
					if s.runs.Load() == 1 {
						refuse(w)
					}
				}))
				get(h, "/")
				time.Sleep(longPause)
				for _, got := range crowd(h, 20) {
					require.Equal(t, "[0]", got.body)
				}
				require.EqualValues(t, 3, s.runs.Load(), "the refusal, a first request, and the page")
			})
		})
	}
}

func TestACrowdSharesARenderingIfTheRetryEndsEarly(t *testing.T) {
	endings := map[string]func(leave func()){
		"its visitor leaves": func(leave func()) { leave() },
		"its handler panics": func(func()) { panic(http.ErrAbortHandler) },
	}
	for name, end := range endings {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				s := newShop(t)
				ctx, leave := context.WithCancel(t.Context())
				defer leave()
				h := s.page(Options{}, slowly(func(w http.ResponseWriter, _ *http.Request) {
					switch s.runs.Load() {
					case 1:
						w.WriteHeader(http.StatusFound)
					case 2:
						end(leave)
					}
				}))
				get(h, "/")
				time.Sleep(longPause)
				go func() {
					defer func() { _ = recover() }()
					serve(h, request("/").WithContext(ctx))
				}()
				time.Sleep(time.Microsecond)
				crowd(h, 200)
				// The waiters wake together, so several may count as first requests.
				require.Less(t, s.runs.Load(), int64(100))
				require.Equal(t, "hit", get(h, "/").status)
			})
		})
	}
}

func TestAStreamWaitsForNoRetry(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		h := newShop(t).page(Options{}, func(w http.ResponseWriter, _ *http.Request) {
			time.Sleep(time.Second)
			w.(http.Flusher).Flush()
			time.Sleep(time.Second)
		})
		get(h, "/")
		time.Sleep(longPause)
		began := time.Now()
		crowd(h, 20)
		require.Less(t, time.Since(began), 2*time.Second+time.Millisecond)
	})
}

func TestACrowdKeepsItsHeadersWhileARouteStaysUncached(t *testing.T) {
	const work = 100 * time.Millisecond
	for _, c := range []struct {
		name  string
		retry func(http.ResponseWriter) // the end of the request that tries again
		wait  time.Duration
	}{
		{name: "quick", retry: func(http.ResponseWriter) {}, wait: work},
		{name: "hung", retry: func(http.ResponseWriter) { time.Sleep(time.Minute) }, wait: maxWait},
		{name: "stream", wait: work, retry: func(w http.ResponseWriter) {
			w.Header().Set("Content-Type", "text/event-stream")
			w.(http.Flusher).Flush()
			time.Sleep(time.Minute)
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				h := newShop(t).page(Options{}, func(w http.ResponseWriter, r *http.Request) {
					time.Sleep(work)
					w.Header().Set(cacheControl, "no-store")
					key := r.Header.Get("X-Key")
					if key == "0" {
						c.retry(w)
					}
					fmt.Fprint(w, key)
				})
				get(h, "/")
				time.Sleep(longPause)
				took := make([]time.Duration, 20)
				replies := together(len(took), func(i int) reply {
					time.Sleep(time.Duration(i) * time.Microsecond)
					began := time.Now()
					defer func() { took[i] = time.Since(began) }()
					return get(h, "/", "X-Key", fmt.Sprint(i))
				})
				for i := 1; i < len(replies); i++ {
					require.Equal(t, fmt.Sprint(i, "[0]"), replies[i].body)
					require.LessOrEqual(t, took[i], c.wait+work)
				}
			})
		})
	}
}
