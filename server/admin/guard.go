package admin

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/leasecache/leasecache/internal/access"
	"github.com/leasecache/leasecache/internal/certs"
	"github.com/leasecache/leasecache/server"
	"github.com/leasecache/leasecache/server/admin/api"
)

// guard lets the requests of administrators through to the API, and records refusals and acts in the audit log.
func (s *Server) guard(routes http.Handler) http.Handler {
	audit := &s.srv.Users().Audit
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("X-Content-Type-Options", "nosniff")
		w.Header().Set("Cache-Control", "no-store")
		user, refusal := s.identify(r)
		var body []byte
		if refusal == nil && administers(user) { // others get no memory for a body
			body, _ = io.ReadAll(io.LimitReader(r.Body, maxBody+1)) // the route reports a body that is cut off or too long
			r.Body = io.NopCloser(bytes.NewReader(body))
		}
		names := namesOf(r, body)
		if refusal == nil {
			refusal = authorize(user, names)
		}
		request := shortened(r.Method+" "+r.URL.RequestURI(), maxAuditedText)
		if refusal != nil {
			record, event := audit.Refusal, "access denied"
			_, _, hasToken := tokenOf(r)
			switch {
			case refusal.status == http.StatusServiceUnavailable:
				record, event = audit.Act, "cannot check a login yet"
			case refusal.status == http.StatusUnauthorized && hasToken:
				record = audit.Act // the failed login is the refusal, and has been recorded
				s.failedLogins.Add(1)
			case fromDashboard(r) && refusal.status == http.StatusUnauthorized:
				record = audit.Act // that is how the page learns to show its form, and no sign of a problem
			}
			record(event, user.Name, r.RemoteAddr, "request", request, "status", refusal.status)
			s.refuse(w, r, user, refusal)
			return
		}
		ctx := server.WithOrigin(r.Context(), server.Origin{Client: r.RemoteAddr, Via: "admin", User: user.Name})
		if audited(r) {
			w = &statusWriter{ResponseWriter: w, record: func(status int) {
				record := audit.Act
				switch {
				case status == http.StatusOK && changesCluster(r):
					record = audit.Change
				case r.URL.Path == api.PathKey: // the dashboard repeats it while it shows the key
					record = audit.OnceAMinute
				}
				record("administrative request", user.Name, r.RemoteAddr, "request", request, "body", auditedBody(body), "keys", auditedNames(names), "status", status)
			}}
		}
		routes.ServeHTTP(w, r.WithContext(context.WithValue(ctx, userKey{}, user)))
	})
}

// refuse says why a request is denied, and how to log in if that would help.
func (s *Server) refuse(w http.ResponseWriter, r *http.Request, user *access.Identity, refusal *httpError) {
	reply, challenge := api.Error{Error: refusal.text}, `Basic realm="Leasecache", charset="UTF-8"`
	switch {
	case s.isRebound(r):
	case fromDashboard(r): // it has its own form, and Basic would open the browser's
		reply.Login, challenge = &api.LoginHelp{TokenFile: s.token.fileFor(r)}, `Bearer realm="Leasecache"`
	case !administers(user):
		reply.Error += s.token.advice(r)
	}
	if refusal.status == http.StatusUnauthorized {
		w.Header().Set("WWW-Authenticate", challenge)
	}
	writeError(w, refusal.status, reply)
}

func fromDashboard(r *http.Request) bool { return r.Header.Get("X-Requested-With") == "dashboard" }

type userKey struct{}

// maySee reports whether the sender of a request administers a key or tag; with the zero name, all of them.
func maySee(r *http.Request, name api.Name) bool {
	user, ok := r.Context().Value(userKey{}).(*access.Identity)
	return ok && authorize(user, []api.Name{name}) == nil
}

// identify returns the sender of a request: by its token, or else by its certificate. With a refusal the identity has no rights.
func (s *Server) identify(r *http.Request) (*access.Identity, *httpError) {
	refuse := func(status int, text string) (*access.Identity, *httpError) {
		return new(access.Identity), &httpError{status, text}
	}
	certified, role := "", certs.RoleNone
	if r.TLS != nil {
		certified, role = certs.Identity(*r.TLS)
	}
	name, secret, hasToken := tokenOf(r)
	switch users := s.srv.Users(); {
	case s.isRebound(r):
		return refuse(http.StatusForbidden, "a browser must call this port by its address or as localhost; for other names start the node with --admin-login")
	case !s.needsLogin(), role == certs.RoleAdmin && !hasToken:
		return access.Administrator(certified), nil
	case s.token.accepts(r, name, secret):
		return access.Administrator(name), nil
	case users.Table().Lags():
		return refuse(http.StatusServiceUnavailable, "this node has had no session yet, so it does not know the users: "+
			"ask another node, or use an administrator's certificate")
	case hasToken:
		if user := users.LogIn(r.Context(), access.Attempt{From: r.RemoteAddr, Name: name, Secret: secret}); user != nil {
			return user, nil
		}
		if name == ownTokenName {
			return refuse(http.StatusUnauthorized, "a node's own token counts only for that node, on its machine: "+
				"use an administrator's token")
		}
		return refuse(http.StatusUnauthorized, "wrong user or secret: a token is USER:SECRET")
	case role == certs.RoleClient:
		if user := users.Table().Named(certified); user != nil {
			return user, nil
		}
	}
	return refuse(http.StatusUnauthorized, "this port needs an administrator's certificate (leasectl --tls-dir CA-DIR/admin) "+
		"or token (--token-file, LEASECTL_TOKEN)")
}

func tokenOf(r *http.Request) (name, secret string, ok bool) {
	if scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " "); strings.EqualFold(scheme, "Bearer") {
		name, secret, _ = strings.Cut(token, ":")
		return name, secret, true
	}
	return r.BasicAuth()
}

// needsLogin reports whether the API needs a login. It does whenever clients may have to log in, because the API shows their values,
// and can add an administrator.
func (s *Server) needsLogin() bool {
	users := s.srv.Users().Table()
	return s.login || !s.insecure && (users.Required() || users.Lags() && s.mayHaveUsers)
}

// isRebound reports whether a browser sends the request for a page of another site. Its owner can point the site's name at
// 127.0.0.1, and the browser then lets the page read this port.
func (s *Server) isRebound(r *http.Request) bool {
	host := (&url.URL{Host: r.Host}).Hostname()
	return !s.login && !s.insecure && r.TLS == nil && fromBrowser(r) && host != "localhost" && net.ParseIP(host) == nil
}

// fromBrowser tells browsers from programs, which may call the port by any name. A page may replace User-Agent. But it cannot
// remove Accept-Language, nor the Origin of a POST.
func fromBrowser(r *http.Request) bool {
	return r.Header["Accept-Language"] != nil || r.Header["Origin"] != nil || strings.HasPrefix(r.UserAgent(), "Mozilla/")
}

// keyRoutes show or change only what a request names, so an administrator of a prefix may use them. The function returns
// those keys, tags or prefixes. Other routes need the right for all keys.
var keyRoutes = map[string]func(query url.Values, body []byte) []api.Name{
	api.PathInspect: queriedKey,
	api.PathGet:     queriedKey,
	api.PathKey:     queriedKey,
	pathValuePart:   queriedKey,
	api.PathPeek:    peekedKeys,
	api.PathProofs:  provenNamespace,
	api.PathHarms:   provenNamespace,
	api.PathFlush:   flushedPrefix,
	api.PathKeys:    queriedPrefix,
	api.PathEvents: func(q url.Values, _ []byte) []api.Name {
		if q.Has("prefix") {
			return queriedPrefix(q, nil)
		}
		return queriedKey(q, nil)
	},
	api.PathInvalidate: func(_ url.Values, body []byte) []api.Name {
		var req api.InvalidateRequest
		if json.Unmarshal(body, &req) != nil {
			return nil
		}
		if req.Tag != "" {
			return append(req.Names(), api.Name{Key: req.Tag})
		}
		return req.Names()
	},
}

func queriedKey(q url.Values, _ []byte) []api.Name {
	return []api.Name{{Key: q.Get("key"), Key64: q.Get("key64")}}
}

func queriedPrefix(q url.Values, _ []byte) []api.Name { return []api.Name{{Key: q.Get("prefix")}} }

// namesOf returns the keys, tags or prefixes to which a request is confined, if it is.
func namesOf(r *http.Request, body []byte) []api.Name {
	if named := keyRoutes[r.URL.Path]; named != nil {
		return named(r.URL.Query(), body)
	}
	return nil
}

// administers reports whether the user may make any request.
func administers(user *access.Identity) bool {
	return !user.OfFile && slices.ContainsFunc(user.Grants, func(g access.Grant) bool { return g.Rights&access.Administer != 0 })
}

func authorize(user *access.Identity, names []api.Name) *httpError {
	if user.OfFile {
		return &httpError{http.StatusForbidden, "access denied: the users of --auth-file are for the client port"}
	}
	if len(names) == 0 {
		names = []api.Name{{}}
	}
	for _, name := range names {
		key, err := name.Bytes()
		if err != nil {
			key = nil // stands for all keys
		}
		if user.Grants.On(key)&access.Administer != 0 {
			continue
		}
		refusal := "access denied: user " + user.Name + " lacks the right administer for this request"
		if len(key) == 0 {
			refusal += ", which needs it for all keys"
		}
		return &httpError{http.StatusForbidden, refusal}
	}
	return nil
}
