// Package dashboard serves the page at / of the admin port. The files in page/ are its source and
// are served as they are, without a login. The page only displays the API's replies; package diagnosis derives the findings.
package dashboard

import (
	"embed"
	"net/http"
	"path"
)

// The patterns leave out what a desktop adds to the folder, because Go cannot embed a name such as "api.js:Zone.Identifier".
//
//go:embed page/*.html page/*.css page/*.js page/*.svg
var files embed.FS

// policy allows the page's own files and requests, and nothing else. With trusted types the
// browser rejects every call that would parse a string as HTML, so keys stay text.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'"

// contentTypes replaces package mime, which would load the system's whole table and depend on it.
var contentTypes = map[string]string{
	".html": "text/html; charset=utf-8",
	".css":  "text/css; charset=utf-8",
	".js":   "text/javascript; charset=utf-8",
	".svg":  "image/svg+xml",
}

// Register adds the page and its files to mux.
func Register(mux *http.ServeMux) {
	mux.HandleFunc("GET /{$}", func(w http.ResponseWriter, r *http.Request) { serve(w, r, "index.html") })
	mux.HandleFunc("GET /dashboard/{file}", func(w http.ResponseWriter, r *http.Request) { serve(w, r, r.PathValue("file")) })
}

func serve(w http.ResponseWriter, r *http.Request, name string) {
	content, err := files.ReadFile("page/" + name)
	if err != nil {
		http.NotFound(w, r)
		return
	}
	h := w.Header()
	h.Set("Content-Type", contentTypes[path.Ext(name)])
	h.Set("Content-Security-Policy", policy)
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Cache-Control", "no-cache") // an upgrade changes the files, but not their names
	_, _ = w.Write(content)            // fails only if the browser is gone
}
