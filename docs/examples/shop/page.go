package shop

import (
	"errors"
	"fmt"
	"html"
	"net/http"
	"strconv"

	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/client/pagecache"
)

// Pages returns the shop's web pages. Call it once.
//
// A product's page is cached until the product changes, also in the browser. No writer has to name the page.
func (s *Shop) Pages() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("GET /product/{id}", pagecache.Handler(s.client, "product-page", http.HandlerFunc(s.productPage), pagecache.Options{}))
	return mux
}

// productPage reads only through a cache, and with the request's context. Anything else, such as the clock, could be a minute old.
func (s *Shop) productPage(w http.ResponseWriter, r *http.Request) {
	id, err := strconv.ParseInt(r.PathValue("id"), 10, 64)
	if err != nil {
		http.NotFound(w, r)
		return
	}
	switch p, err := s.Product(r.Context(), id); {
	case errors.Is(err, cache.ErrNotFound):
		http.NotFound(w, r)
	case err != nil:
		http.Error(w, "please try again", http.StatusServiceUnavailable)
	default:
		w.Header().Set("Content-Type", "text/html; charset=utf-8")
		fmt.Fprintf(w, "<h1>%s</h1><p>%d cents, %d in stock</p>", html.EscapeString(p.Name), p.Cents, p.Stock)
	}
}
