package admin

import (
	"cmp"
	"net"
	"net/http"
	"net/url"
	"slices"

	"github.com/leasecache/leasecache/internal/access"
	"github.com/leasecache/leasecache/server/admin/api"
	"github.com/leasecache/leasecache/server/admin/diagnosis"
)

// defaultServer is where leasectl connects without --server.
const defaultServer = "127.0.0.1:11212"

// addViewer completes the copy of an overview for the sender of a request.
func (s *Server) addViewer(r *http.Request, o *api.Overview) {
	flags := s.flagsFor(r)
	o.Findings = slices.Clone(o.Findings)
	flags.CompleteFindings(o)
	o.Viewer = &api.Viewer{User: userName(r), TLS: r.TLS != nil, Leasectl: flags.Leasectl(), Notes: flags.Notes(o)}
}

func userName(r *http.Request) string {
	if user, ok := r.Context().Value(userKey{}).(*access.Identity); ok {
		return user.Name
	}
	return ""
}

// flagsFor returns the flags with which leasectl reaches this node as a request has done. Only the sender knows its files.
func (s *Server) flagsFor(r *http.Request) *diagnosis.Outside {
	var flags diagnosis.Outside
	server := r.URL.Query().Get("server")
	if server == "" {
		c := s.members()
		if i := slices.IndexFunc(c.Nodes, func(n api.Node) bool { return n.ID == c.Node }); i >= 0 {
			server = c.Nodes[i].Admin
		}
	}
	if server != defaultServer {
		flags.Server = diagnosis.Flag("server", cmp.Or(server, "HOST:ADMINPORT"))
	}
	switch {
	case r.TLS != nil && len(r.TLS.PeerCertificates) > 0:
		flags.Login = " --tls-dir CERTIFICATE-DIR"
	case r.TLS != nil:
		flags.Login = " --tls-ca CA-FILE"
	}
	if !s.needsLogin() || r.Header.Get("Authorization") == "" {
		return &flags
	}
	if userName(r) == ownTokenName {
		flags.Login += diagnosis.Flag("token-file", cmp.Or(s.token.fileFor(r), "TOKEN-FILE"))
	} else {
		flags.Login += " --token-file TOKEN-FILE"
	}
	if host := (&url.URL{Host: server}).Hostname(); r.TLS == nil && host != "localhost" && !net.ParseIP(host).IsLoopback() {
		flags.Login += " --insecure"
	}
	return &flags
}
