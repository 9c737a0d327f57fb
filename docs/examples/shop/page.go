package shop

import (
	_ "embed"
	"errors"
	"html/template"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"strconv"

	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/client/pagecache"
)

//go:embed pages.html
var pagesHTML string

var pages = template.Must(template.New("").Parse(pagesHTML))

// visitor is the only customer of these pages. A real shop takes the customer from a session, and lets only its staff set prices.
const visitor = 1

// Pages returns the shop's web pages. Call it once.
//
// A product's page is cached until the product changes, also in the browser. No writer has to name the page.
func (s *Shop) Pages() http.Handler {
	sameForAll := pagecache.Options{Personal: func(*http.Request) bool { return false }}
	mux := http.NewServeMux()
	mux.Handle("GET /product/{id}", pagecache.Handler(s.client, "product-page", s.withProduct(showProduct), sameForAll))
	mux.Handle("POST /product/{id}", s.withProduct(s.changePrice))
	mux.Handle("POST /cart/{id}", s.withProduct(s.fillCart))
	mux.HandleFunc("GET /cart", s.showCart)
	return http.NewCrossOriginProtection().Handler(mux)
}

// withProduct reads only through a cache, and with the request's context. In a cached page, anything else could be a minute old.
func (s *Shop) withProduct(handle func(http.ResponseWriter, *http.Request, Product) error) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		id, _ := strconv.ParseInt(r.PathValue("id"), 10, 64) // 0 names no product
		p, err := s.Product(r.Context(), id)
		if err == nil {
			err = handle(w, r, p)
		}
		showError(w, r, err)
	}
}

func showProduct(w http.ResponseWriter, _ *http.Request, p Product) error {
	return pages.ExecuteTemplate(w, "product", p)
}

func (s *Shop) changePrice(w http.ResponseWriter, r *http.Request, p Product) error {
	cents, err := strconv.ParseInt(r.FormValue("cents"), 10, 64)
	if err != nil || cents <= 0 {
		http.Error(w, "the price must be a positive number of cents", http.StatusBadRequest)
		return nil
	}
	p.Cents = cents
	if err := s.Offer(r.Context(), p); err != nil {
		return err
	}
	http.Redirect(w, r, r.URL.Path, http.StatusSeeOther)
	return nil
}

func (s *Shop) fillCart(w http.ResponseWriter, r *http.Request, p Product) error {
	if _, err := s.AddToCart(r.Context(), visitor, p.ID); err != nil {
		return err
	}
	http.Redirect(w, r, "/cart", http.StatusSeeOther)
	return nil
}

func (s *Shop) showCart(w http.ResponseWriter, r *http.Request) {
	cart, err := s.Cart(r.Context(), visitor)
	if err != nil {
		showError(w, r, err)
		return
	}
	products, err := s.products.GetMany(r.Context(), slices.Collect(maps.Keys(cart)))
	if err == nil {
		err = pages.ExecuteTemplate(w, "cart", map[string]any{"Pieces": cart, "Products": products})
	}
	showError(w, r, err)
}

func showError(w http.ResponseWriter, r *http.Request, err error) {
	switch {
	case errors.Is(err, cache.ErrNotFound):
		http.NotFound(w, r)
	case err != nil:
		slog.Error("shop: a request has failed", "path", r.URL.Path, "error", err)
		http.Error(w, "please try again", http.StatusServiceUnavailable)
	}
}
