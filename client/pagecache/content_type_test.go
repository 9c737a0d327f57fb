package pagecache

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// compressing announces an encoding, as a layer that compresses does. That keeps net/http from guessing a type.
func compressing(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Encoding", "br")
		next.ServeHTTP(w, r)
	})
}

func TestACompressedPageHasTheTypeOfTheBareHandler(t *testing.T) {
	const flush = "flush"
	html := []string{"text/html; charset=utf-8"}
	for name, c := range map[string]struct {
		header http.Header
		writes []string
		want   []string
		visits int // the third one hits, but only the first one of an uncached URL passes through this package's writer
	}{
		"a page":           {nil, []string{"\n", "<html>"}, html, 3},
		"a private page":   {http.Header{cacheControl: {"private"}}, []string{"\n", "<html>"}, html, 1},
		"a stream":         {nil, []string{"\n", "<html>", flush}, html, 1},
		"one large write":  {nil, []string{"<html>" + strings.Repeat("x", maxBody)}, html, 1},
		"a newline first":  {nil, []string{"\n", "<html>" + strings.Repeat("x", maxBody)}, html, 1},
		"an early flush":   {nil, []string{flush, "<html>"}, nil, 1},
		"its own type":     {http.Header{"Content-Type": {"text/csv"}}, []string{"<html>"}, []string{"text/csv"}, 3},
		"it wants no type": {http.Header{"Content-Type": nil}, []string{"<html>"}, nil, 3},
		"its own encoding": {http.Header{"Content-Encoding": {"br"}}, []string{"<html>"}, nil, 3},
	} {
		t.Run(name, func(t *testing.T) {
			hasHeader := make(chan struct{}, 10)
			render := func(w http.ResponseWriter, _ *http.Request) {
				addHeader(w.Header(), c.header)
				for _, text := range c.writes {
					if text == flush {
						w.(http.Flusher).Flush()
						<-hasHeader
						continue
					}
					n, _ := io.WriteString(w, text)
					assert.Equal(t, len(text), n)
				}
			}
			visit := func(h http.Handler) []byte {
				server := httptest.NewServer(h)
				defer server.Close()
				r, err := http.NewRequest(http.MethodGet, server.URL, nil)
				require.NoError(t, err)
				r.Host = "shop.test"
				got, err := server.Client().Do(r)
				hasHeader <- struct{}{}
				require.NoError(t, err)
				defer got.Body.Close()
				body, err := io.ReadAll(got.Body)
				require.NoError(t, err)
				require.Equal(t, c.want, got.Header["Content-Type"])
				return body
			}
			s := newShop(t)
			want := visit(s.bare(render))
			page := compressing(s.page(Options{}, render))
			for range c.visits {
				require.Equal(t, want, visit(page))
			}
		})
	}
}

func TestAStatusWithoutABodyGetsNoType(t *testing.T) {
	for status, want := range map[int]string{
		http.StatusNoContent:   "",
		http.StatusNotModified: "",
		http.StatusGone:        "text/html; charset=utf-8",
	} {
		page := newShop(t).page(Options{}, func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(status)
			_, _ = io.WriteString(w, "<html>")
		})
		got := get(page, "/")
		require.Equal(t, status, got.code)
		require.Equal(t, want, got.header.Get("Content-Type"), status)
	}
}
