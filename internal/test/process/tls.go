package process

import (
	"crypto/tls"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/certs"
)

// CA is the authority of a test, for Options.TLS.
type CA struct {
	Dir         string // has ca.crt and ca.key
	Node, Admin string // directories for --tls-dir

	t         testing.TB
	authority *certs.Authority
	admin     *tls.Config
}

// NewCA makes an authority, with certificates for an administrator and for nodes on loopback and on the hosts.
func NewCA(t testing.TB, hosts ...string) *CA {
	t.Helper()
	ca := &CA{Dir: t.TempDir(), t: t}
	var err error
	ca.authority, err = certs.NewAuthority(ca.Dir)
	require.NoError(t, err)
	const year = 365 * 24 * time.Hour
	ca.Node, ca.Admin = ca.Issue(certs.RoleNode, "node", year, hosts...), ca.Issue(certs.RoleAdmin, "admin", year)
	ca.admin = ca.Config(ca.Admin)
	return ca
}

// Issue makes or replaces a certificate, and returns its directory. With a life of -time.Minute it has expired.
func (ca *CA) Issue(role certs.Role, name string, life time.Duration, hosts ...string) string {
	ca.t.Helper()
	dir := filepath.Join(ca.Dir, name)
	_, err := ca.authority.Issue(dir, certs.Subject{Role: role, Name: name, Hosts: hosts}, life)
	require.NoError(ca.t, err)
	return dir
}

// Config returns the settings of a client that trusts the authority. It shows the certificate in dir,
// even a bad one; none if dir is "".
func (ca *CA) Config(dir string) *tls.Config {
	ca.t.Helper()
	c, err := certs.Files{CA: certs.InDir(ca.Dir).CA}.Client()
	require.NoError(ca.t, err)
	if dir != "" {
		pair, err := tls.LoadX509KeyPair(certs.InDir(dir).Cert, certs.InDir(dir).Key)
		require.NoError(ca.t, err)
		c.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, nil }
	}
	return c
}

// Dial connects as the administrator; without TLS if ca is nil.
func (ca *CA) Dial(addr string) (net.Conn, error) {
	d := &net.Dialer{Timeout: mapLimit}
	if ca == nil {
		return d.Dial("tcp", addr)
	}
	return (&tls.Dialer{NetDialer: d, Config: ca.admin}).Dial("tcp", addr)
}

// URL returns the URL of a path of the admin port.
func (p *Process) URL(path string) string {
	if p.ca == nil {
		return "http://" + p.Admin + path
	}
	return "https://" + p.Admin + path
}

// TokenFile returns the path of the node's own token, or "" without a data directory.
func (p *Process) TokenFile() string {
	if p.cmd == nil {
		return ""
	}
	if i := slices.Index(p.cmd.Args, "--data-dir"); i >= 0 {
		return filepath.Join(p.cmd.Args[i+1], "admin-token")
	}
	return ""
}

// withToken logs in with the token in a file, if that exists.
type withToken string

func (path withToken) RoundTrip(r *http.Request) (*http.Response, error) {
	if token, err := os.ReadFile(string(path)); err == nil && r.Header["Authorization"] == nil {
		r = r.Clone(r.Context())
		r.Header.Set("Authorization", "Bearer "+strings.TrimSpace(string(token)))
	}
	return http.DefaultTransport.RoundTrip(r)
}

// HTTP returns a new client of the admin port, which is an administrator.
func (p *Process) HTTP() *http.Client {
	if p.ca == nil {
		return &http.Client{Transport: withToken(p.TokenFile())}
	}
	return &http.Client{Transport: &http.Transport{TLSClientConfig: p.ca.admin, DisableKeepAlives: true}}
}
