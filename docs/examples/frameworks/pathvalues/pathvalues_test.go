// Package pathvalues tests the manual's first cached page under routers that call SetPathValue. TestFrameworks repeats it with older
// releases of chi.
package pathvalues

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/go-chi/chi/v5"
	"github.com/labstack/echo/v5"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/client/clienttest"
	"github.com/leasecache/leasecache/client/pagecache"
)

// routers serve a page at /product/{id}/reviews.
var routers = map[string]func(page http.Handler) http.Handler{
	"chi": func(page http.Handler) http.Handler {
		router := chi.NewRouter()
		router.Handle("/product/{id:[0-9]+}/reviews", page)
		return router
	},
	"a subrouter of chi": func(page http.Handler) http.Handler {
		router := chi.NewRouter()
		router.Route("/product/{id}", func(r chi.Router) { r.Handle("/reviews", page) })
		return router
	},
	"chi below ServeMux": func(page http.Handler) http.Handler {
		inner := chi.NewRouter()
		inner.Handle("/*", page)
		router := http.NewServeMux()
		router.Handle("/product/{id}/", inner)
		return router
	},
	"echo 5": func(page http.Handler) http.Handler {
		router := echo.New()
		router.GET("/product/:id/reviews", echo.WrapHandler(page))
		return router
	},
}

func TestTheHandlerSeesItsPathValue(t *testing.T) {
	for name, route := range routers {
		t.Run(name, func(t *testing.T) {
			c := clienttest.New(t)
			names := cache.New(c, "name", func(_ context.Context, id string) (string, error) { return "product " + id, nil })
			page := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				name, err := names.Get(r.Context(), r.PathValue("id"))
				require.NoError(t, err)
				fmt.Fprint(w, name)
			})
			router := route(pagecache.Handler(c, "page", page, pagecache.Options{}))
			for _, id := range []string{"7", "8"} {
				for _, status := range []string{"first-request", "stored", "hit"} {
					w := httptest.NewRecorder()
					router.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/product/"+id+"/reviews", nil))
					require.Equal(t, "product "+id, w.Body.String())
					require.Contains(t, w.Header().Get("Cache-Status"), status)
				}
			}
		})
	}
}
