package certs

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestBadFilesKeepTheOldOnes(t *testing.T) {
	a := authority(t)
	s := node(t, a).Store
	before := s.current.Load()
	old, next := before.from, must(issue(t, a, n1).read())
	expired := t.TempDir()
	must(a.Issue(expired, n1, -time.Minute))
	for why, c := range map[string]contents{
		"must be the key of":   {next.cert, old.key, old.ca},
		"tls.crt is truncated": {next.cert[:200], next.key, old.ca},
		"ca.crt is truncated":  {old.cert, old.key, old.ca + old.ca[:200]},
		"has no certificate":   {old.cert, old.key, ""},
		"unknown authority":    {old.cert, old.key, string(encodeCertificates(authority(t).cert))},
		"role client":          must(issue(t, a, Subject{Role: RoleClient, Name: "ann"}).read()),
		"expired":              must(InDir(expired).read()),
	} {
		require.NoError(t, s.files.write(c))
		require.ErrorContains(t, s.reload(), why)
		require.Same(t, before, s.current.Load())
	}
}

// Kubernetes links each file to ..data/FILE, and replaces the link ..data.
func TestWatchFollowsLinks(t *testing.T) {
	a, dir := authority(t), t.TempDir()
	publish := func(name string) {
		require.NoError(t, os.Symlink(filepath.Dir(issue(t, a, Subject{Role: RoleNode, Name: name}).CA), dir+"/new"))
		require.NoError(t, os.Rename(dir+"/new", dir+"/..data"))
	}
	publish("first")
	for _, file := range []string{"ca.crt", "tls.crt", "tls.key"} {
		require.NoError(t, os.Symlink("..data/"+file, dir+"/"+file))
	}
	s := must(Open(InDir(dir), noLog))
	go s.Watch(t.Context(), time.Millisecond)
	publish("second")
	require.Eventually(t, func() bool { return s.Certificates()[0].Subject.CommonName == "second" }, time.Minute, time.Millisecond)
}

// serveIdentity serves HTTP, and replies with the identity of the client.
func serveIdentity(t *testing.T, s *Store, plaintext bool) string {
	ln := must(net.Listen("tcp", "127.0.0.1:0"))
	srv := &http.Server{ErrorLog: log.New(io.Discard, "", 0), Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.TLS != nil {
			name, role := Identity(*r.TLS)
			fmt.Fprintf(w, "%s/%s", role, name)
		}
	})}
	go srv.Serve(Listener(ln, s.Server(tls.VerifyClientCertIfGiven), plaintext))
	t.Cleanup(func() { _ = srv.Close() })
	return ln.Addr().String()
}

func fetch(url string, c *tls.Config) (string, error) {
	res, err := (&http.Client{Transport: &http.Transport{TLSClientConfig: c, DisableKeepAlives: true}}).Get(url)
	if err != nil {
		return "", err
	}
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	return string(body), err
}

func TestListenerWithPlaintext(t *testing.T) {
	s := node(t, authority(t)).Store
	addr := serveIdentity(t, s, true)
	require.Empty(t, must(fetch("http://"+addr, nil)))
	require.Equal(t, "node/n1", must(fetch("https://"+addr, must(s.files.Client()))))
	c := must(Files{CA: s.files.CA}.Client())
	require.Equal(t, "none/", must(fetch("https://"+addr, c)))
	c.MinVersion, c.MaxVersion = tls.VersionTLS12, tls.VersionTLS12
	_, err := fetch("https://"+addr, c)
	require.ErrorContains(t, err, "protocol version")
}

func TestRotationOfTheAuthority(t *testing.T) {
	old, next := authority(t), authority(t)
	next.bundle = append(next.bundle, old.cert)
	nodes := []*Nodes{node(t, old), node(t, old)}
	url := "https://" + serveIdentity(t, nodes[0].Store, false)
	ann := must(issue(t, old, Subject{Role: RoleClient, Name: "ann"}).Client())
	ann.RootCAs, ann.ClientSessionCache = poolOf(next.bundle...), tls.NewLRUClientSessionCache(1)
	for _, step := range []func(Files){
		func(f Files) { put(t, f.CA, encodeCertificates(next.bundle...)) },
		func(f Files) { must(next.Renew(filepath.Dir(f.Cert), time.Hour)) },
		func(f Files) { put(t, f.CA, encodeCertificates(next.cert)) },
	} {
		require.Equal(t, "client/ann", must(fetch(url, ann)))
		for i, n := range nodes {
			step(n.Store.files)
			require.NoError(t, n.Store.reload())
			require.NoError(t, errors.Join(connect(t, n, nodes[1-i])))
		}
	}
	_, err := fetch(url, ann)
	require.Error(t, err, "a session has outlived its authority")
}

// The steps that replace an authority also bring back running nodes whose authority has expired.
func TestRecoveryFromAnExpiredAuthority(t *testing.T) {
	old, next := authority(t), authority(t)
	nodes := []*Nodes{node(t, old), node(t, old)}
	expired := *old.cert
	expired.NotAfter = time.Now().Add(-time.Minute)
	old.cert = must(create(&expired, &expired, old.key.Public(), old.key))
	for _, n := range nodes {
		n.Store.current.Load().roots = poolOf(old.cert)
	}
	dialer, _ := connect(t, nodes[0], nodes[1])
	require.ErrorContains(t, dialer, "expired at")
	_, err := old.sign(n1, old.key.Public(), time.Hour)
	require.ErrorContains(t, err, "expired at")

	next.bundle = append(next.bundle, old.cert)
	for _, n := range nodes {
		put(t, n.Store.files.CA, encodeCertificates(next.bundle...))
		must(next.Renew(filepath.Dir(n.Store.files.Cert), time.Hour))
		require.NoError(t, n.Store.reload())
	}
	require.NoError(t, errors.Join(connect(t, nodes[0], nodes[1])))
}

func TestWatchLogsExpiry(t *testing.T) {
	out := must(os.Create(t.TempDir() + "/log"))
	defer out.Close()
	s := must(Open(issue(t, authority(t), n1), slog.New(slog.NewTextHandler(out, nil))))
	s.Certificates()[0].NotAfter = time.Now().Add(-time.Minute)
	go s.Watch(t.Context(), time.Millisecond)
	require.Eventually(t, func() bool { return must(out.Stat()).Size() > 0 }, time.Minute, time.Millisecond)
	require.Regexp(t, `^.*ERROR.*expired at.*\n$`, string(must(os.ReadFile(out.Name()))))
}
