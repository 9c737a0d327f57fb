package sites

import (
	"net/http"

	"github.com/leasecache/leasecache/client/pagecache"
)

//go:generate go run github.com/a-h/templ/cmd/templ@v0.3.1118 generate -include-version=false

// Templ serves a cached page that templ renders, which needs no option. The call of http.Error keeps half a page out of the cache.
func (s Site) Templ() http.Handler {
	return s.route(func(w http.ResponseWriter, r *http.Request) {
		name, err := s.Names.Get(r.Context(), r.PathValue("id"))
		if err == nil {
			err = product(name).Render(r.Context(), w)
		}
		if err != nil {
			http.Error(w, "no product", statusOf(err))
		}
	}, pagecache.Options{})
}

// Htmx names each header of htmx that the handler reads, so that the fragment and the whole page are both cached.
func (s Site) Htmx() http.Handler {
	return s.route(func(w http.ResponseWriter, r *http.Request) {
		part := ""
		if r.Header.Get("HX-Request") != "" && r.Header.Get("HX-Boosted") == "" {
			part = "name"
		}
		s.show(r.Context(), w, r.PathValue("id"), part)
	}, pagecache.Options{Vary: []string{"HX-Request", "HX-Boosted"}})
}
