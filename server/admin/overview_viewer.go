package admin

import (
	"cmp"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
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
	o.Viewer.Bench = s.benchFor(r)
}

// benchFor returns the command line with which the sender of a request runs leasectl bench. The client port does not accept the
// node's own token, so with that token the line adds a user for the duration of the run.
func (s *Server) benchFor(r *http.Request) string {
	leasectl := s.flagsFor(r).Leasectl()
	if userName(r) != ownTokenName || !s.srv.Users().Table().Required() {
		return leasectl + " bench"
	}
	const user = "leasectl-bench"
	secret := fmt.Sprintf("$(%s user add %s --allow administer | sed -n 1p)", leasectl, user)
	return fmt.Sprintf("LEASECTL_TOKEN=%s:%s %s bench; %s user remove %[1]s", user, secret, s.flagsWithoutToken(r).Leasectl(), leasectl)
}

func userName(r *http.Request) string {
	if user, ok := r.Context().Value(userKey{}).(*access.Identity); ok {
		return user.Name
	}
	return ""
}

// flagsFor returns the flags with which leasectl reaches this node as a request has done. Only the sender knows its files.
func (s *Server) flagsFor(r *http.Request) *diagnosis.Outside {
	flags := s.flagsWithoutToken(r)
	switch {
	case !s.isLoggedIn(r):
	case userName(r) == ownTokenName:
		flags.Login += diagnosis.Flag("token-file", cmp.Or(s.token.fileFor(r), "TOKEN-FILE"))
	default:
		flags.Login += " --token-file TOKEN-FILE"
	}
	return flags
}

func (s *Server) isLoggedIn(r *http.Request) bool {
	return s.needsLogin() && r.Header.Get("Authorization") != ""
}

func (s *Server) flagsWithoutToken(r *http.Request) *diagnosis.Outside {
	var flags diagnosis.Outside
	if isLocal(r) {
		flags.Program = leasectlPath()
	}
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
	host := (&url.URL{Host: server}).Hostname()
	switch {
	case r.TLS != nil && len(r.TLS.PeerCertificates) > 0:
		flags.Login = " --tls-dir CERTIFICATE-DIR"
	case r.TLS != nil:
		flags.Login = " --tls-ca CA-FILE"
	case s.isLoggedIn(r) && host != "localhost" && !net.ParseIP(host).IsLoopback():
		flags.Login = " --insecure"
	}
	return &flags
}

// leasectlPath returns the path of the leasectl beside this program, as after make run. It returns "" if there is none, or
// if a shell finds that one by its name.
func leasectlPath() string {
	self, err := os.Executable()
	if err != nil {
		return ""
	}
	beside := filepath.Join(filepath.Dir(self), "leasectl")
	file, err := os.Stat(beside)
	if err != nil {
		return ""
	}
	named, _ := exec.LookPath("leasectl") // without one, Stat fails
	if found, err := os.Stat(named); err == nil && os.SameFile(file, found) {
		return ""
	}
	return beside
}
