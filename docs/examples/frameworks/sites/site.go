// Package sites has a recipe for cached pages with each of the libraries that Go sites use. Each serves /product/{id}.
package sites

import (
	"context"
	"errors"
	"html/template"
	"net/http"

	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/client/pagecache"
)

// Site is what all recipes need.
type Site struct {
	Names *cache.Cache[string, string] // of the products
	// Cached calls pagecache.Handler with your client. The test also runs each recipe without the cache.
	Cached func(name string, next http.Handler, o pagecache.Options) http.Handler
}

var productPage = template.Must(template.New("").Parse(`<html><nav>Shop</nav>{{block "name" .}}<h1>{{.}}</h1>{{end}}</html>`))

// show renders the whole page if part is empty.
func (s Site) show(ctx context.Context, w http.ResponseWriter, id, part string) {
	name, err := s.Names.Get(ctx, id)
	if err == nil {
		err = productPage.ExecuteTemplate(w, part, name)
	}
	if err != nil {
		http.Error(w, "no product", statusOf(err))
	}
}

func statusOf(err error) int {
	if errors.Is(err, cache.ErrNotFound) {
		return http.StatusNotFound
	}
	return http.StatusServiceUnavailable
}

// route serves the cached page on the standard router, for the recipes that work with any router.
func (s Site) route(page http.HandlerFunc, o pagecache.Options) http.Handler {
	router := http.NewServeMux()
	router.Handle("GET /product/{id}", s.Cached("product-page", page, o))
	return router
}
