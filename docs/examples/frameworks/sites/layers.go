package sites

import (
	"context"
	"fmt"
	"html"
	"log/slog"
	"net/http"
	"slices"
	"strings"

	"github.com/alexedwards/scs/v2"

	"github.com/leasecache/leasecache/client/pagecache"
)

// Scs caches the pages of a site whose layout reads the session. LoadAndSave goes inside, and not around the router as well, so that a
// guest's page finds an empty session of its own. Only the cookie of a session makes a request personal.
func (s Site) Scs(sessions *scs.SessionManager) http.Handler {
	page := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if user := sessions.GetString(r.Context(), "user"); user != "" {
			fmt.Fprintf(w, "<p>Hello, %s</p>", html.EscapeString(user))
		}
		s.show(r.Context(), w, r.PathValue("id"), "")
	})
	hasSession := func(r *http.Request) bool { return len(r.CookiesNamed(sessions.Cookie.Name)) > 0 }
	return s.route(sessions.LoadAndSave(page).ServeHTTP, pagecache.Options{Personal: hasSession})
}

type loggerKey struct{}

// Logger allows exactly the type of a logger in the context.
func (s Site) Logger() http.Handler {
	isLogger := func(value any) bool {
		_, ok := value.(*slog.Logger)
		return ok
	}
	router := s.route(func(w http.ResponseWriter, r *http.Request) {
		r.Context().Value(loggerKey{}).(*slog.Logger).Debug("rendering")
		s.show(r.Context(), w, r.PathValue("id"), "")
	}, pagecache.Options{Harmless: isLogger})

	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ctx := context.WithValue(r.Context(), loggerKey{}, slog.With("from", r.RemoteAddr))
		router.ServeHTTP(w, r.WithContext(ctx))
	})
}

// WithoutClickIDs removes click ids from the URL. Put it around the router, so that all visitors of a campaign share a page. The
// page's key has both r.URL and r.RequestURI. Scripts in the browser still see the whole address.
func WithoutClickIDs(next http.Handler) http.Handler {
	isClickID := func(parameter string) bool {
		name, _, _ := strings.Cut(parameter, "=")
		return name == "fbclid" || name == "gclid" || name == "msclkid" || strings.HasPrefix(name, "utm_")
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		parameters := strings.Split(r.URL.RawQuery, "&")
		if slices.ContainsFunc(parameters, isClickID) {
			r = r.Clone(r.Context())
			r.URL.RawQuery = strings.Join(slices.DeleteFunc(parameters, isClickID), "&")
			r.RequestURI = r.URL.RequestURI()
		}
		next.ServeHTTP(w, r)
	})
}
