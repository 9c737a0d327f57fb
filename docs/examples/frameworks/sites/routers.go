package sites

import (
	"log/slog"
	"net/http"

	"github.com/gin-gonic/gin"
	"github.com/go-chi/chi/v5"
	"github.com/go-chi/chi/v5/middleware"
	"github.com/gorilla/mux"
	"github.com/labstack/echo/v4"
	echomiddleware "github.com/labstack/echo/v4/middleware"

	"github.com/leasecache/leasecache/client/pagecache"
)

// Chi wraps the handler of one route. A page that reads the request id is not cached, even if only a logger does, so a layer
// inside replaces that id. The layers outside still have the real one.
func (s Site) Chi() http.Handler {
	page := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		slog.Debug("rendering", "request", middleware.GetReqID(r.Context()))
		s.show(r.Context(), w, chi.URLParam(r, "id"), "")
	})
	withoutRequestID := middleware.WithValue(middleware.RequestIDKey, "page")

	router := chi.NewRouter()
	router.Use(middleware.RequestID, middleware.Recoverer)
	router.Handle("/product/{id}", s.Cached("product-page", withoutRequestID(page), pagecache.Options{}))
	return router
}

// Gorilla wraps the handler of one route. The router's Use would wrap it anew for each request.
func (s Site) Gorilla() http.Handler {
	page := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { s.show(r.Context(), w, mux.Vars(r)["id"], "") })

	router := mux.NewRouter()
	router.Handle("/product/{id}", s.Cached("product-page", page, pagecache.Options{}))
	return router
}

// Gin gives the cached routes an engine of their own, without middleware. Loggers and guards belong to the outer engine, which
// also runs for a hit.
func (s Site) Gin() http.Handler {
	pages := gin.New()
	pages.GET("/product/:id", func(c *gin.Context) {
		s.show(c.Request.Context(), c.Writer, c.Param("id"), "") // with c as its context, the read would be no part
	})

	router := gin.Default()
	router.GET("/product/:id", gin.WrapH(s.Cached("product-page", pages, pagecache.Options{})))
	return router
}

// Echo serves the cached page with echo. It uses two engines, for the same reason as Gin.
func (s Site) Echo() http.Handler {
	pages := echo.New()
	pages.GET("/product/:id", func(c echo.Context) error {
		name, err := s.Names.Get(c.Request().Context(), c.Param("id"))
		if err != nil {
			return echo.NewHTTPError(statusOf(err))
		}
		return c.JSON(http.StatusOK, map[string]string{"name": name, "shop": c.Scheme() + "://" + c.Request().Host})
	})

	router := echo.New()
	router.Use(echomiddleware.Recover(), echomiddleware.Secure())
	router.GET("/product/:id", echo.WrapHandler(s.Cached("product-page", pages, pagecache.Options{})))
	return router
}
