package main

import (
	"crypto/tls"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/certs"
)

// exits runs a command line, and checks its exit code and a part of its output.
func exits(t *testing.T, code int, line, says string) {
	t.Helper()
	got, stdout, stderr := leasectl(t, strings.Fields(line)...)
	require.Equal(t, code, got, "%s: %s", line, stderr)
	require.Contains(t, stdout+stderr, says, line)
}

func openCerts(t *testing.T, dir string) *certs.Store {
	s, err := certs.Open(certs.InDir(dir), slog.New(slog.DiscardHandler))
	require.NoError(t, err)
	return s
}

func TestCA(t *testing.T) {
	t.Chdir(t.TempDir())
	for flags, says := range map[string]string{
		"--node n1": "NAME=HOST", "--node n1=a:11211": "without a port", "--node n1=0.0.0.0": "not a host",
		"--client ../x": "not a name", "--client admin": "is taken", "--client ca.key": "is taken", "--days 0": "use 1 to",
	} {
		exits(t, 2, "ca init c "+flags, says)
	}
	require.NoDirExists(t, "c")
	exits(t, 1, "ca issue c --client ann", "leasectl ca init")
	exits(t, 0, "ca init c --node n1=*.cache.test,192.0.2.1 --days 1", "c/admin")
	exits(t, 1, "ca init c", "already")
	exits(t, 0, "ca issue c --client ann -o json", `"role": "client"`)
	exits(t, 1, "ca issue c --admin ann", "already")

	before := openCerts(t, "c/n1").Certificates()[0]
	exits(t, 0, "ca renew c --days 30", "c/ann")
	after := openCerts(t, "c/n1").Certificates()[0]
	require.Equal(t, certs.SubjectOf(before), certs.SubjectOf(after))
	require.WithinDuration(t, time.Now().Add(30*24*time.Hour), after.NotAfter, time.Hour)
	require.NoError(t, after.VerifyHostname("pod-0.cache.test"))

	exits(t, 0, "ca init other", "")
	exits(t, 1, "ca renew c ../other/admin", "another authority")
}

func TestRenewalContinuesAfterAFailure(t *testing.T) {
	t.Chdir(t.TempDir())
	exits(t, 0, "ca init c --node n1=192.0.2.1 --days 1", "")
	exits(t, 2, "ca renew", "use `leasectl ca renew DIR [NAME]...`")
	exits(t, 1, "ca renew c c/n1", `the names in c are ["admin" "n1"]`)

	require.NoError(t, os.WriteFile("c/admin/tls.crt", []byte("damaged"), 0o644))
	code, stdout, stderr := leasectl(t, "ca", "renew", "c", "--days", "30")
	require.Equal(t, 1, code)
	require.Contains(t, stderr, "c/admin/tls.crt")
	require.Contains(t, stdout, "c/n1")
	require.NotContains(t, stdout, "c/admin")
	require.WithinDuration(t, time.Now().Add(30*24*time.Hour), openCerts(t, "c/n1").Certificates()[0].NotAfter, time.Hour)
}

func TestCredentials(t *testing.T) {
	t.Chdir(t.TempDir())
	exits(t, 0, "ca init c --node n1=127.0.0.1", "")
	exits(t, 0, "ca init other", "")
	srv := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		name, _ := certs.Identity(*r.TLS)
		fmt.Fprintf(w, `{"seen":"%s|%s"}`, name, r.Header.Get("Authorization"))
	}))
	srv.Listener = certs.Listener(srv.Listener, openCerts(t, "c/n1").Server(tls.VerifyClientCertIfGiven), false)
	srv.Start()
	defer srv.Close()
	status := "status -o json --timeout 1m --server " + srv.Listener.Addr().String()
	require.NoError(t, os.WriteFile("token", []byte("ann:secret\n"), 0o600))
	exits(t, 0, status+" --tls-dir c/admin", `"admin|"`)
	exits(t, 0, status+" --tls-ca c/ca.crt --token-file token", `"|Bearer ann:secret"`)
	exits(t, 1, status+" --token-file c/ca.key", "one line USER:SECRET")
	exits(t, 1, status, "requires TLS")
	exits(t, 1, status+" --tls-dir other/admin", "cannot trust")

	plain := httptest.NewServer(http.NotFoundHandler())
	defer plain.Close()
	exits(t, 1, "status --tls-dir c/admin --server "+plain.Listener.Addr().String(), "TLS")
}
