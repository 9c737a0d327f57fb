package clienttls

import (
	"crypto/tls"
	"fmt"
	"io"
	"log/slog"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/internal/certs"
	"github.com/leasecache/leasecache/internal/test/process"
)

// serveRole sends each client the role of its certificate.
func serveRole(t *testing.T, ca *process.CA) (addr string) {
	store, err := certs.Open(certs.InDir(ca.Node), slog.New(slog.DiscardHandler))
	require.NoError(t, err)
	ln, err := tls.Listen("tcp", "127.0.0.1:0", store.Server(tls.VerifyClientCertIfGiven))
	require.NoError(t, err)
	t.Cleanup(func() { _ = ln.Close() })
	go func() {
		for nc, err := ln.Accept(); err == nil; nc, err = ln.Accept() {
			if tc := nc.(*tls.Conn); tc.Handshake() == nil {
				_, role := certs.Identity(tc.ConnectionState())
				fmt.Fprint(tc, role)
			}
			_ = nc.Close()
		}
	}()
	return ln.Addr().String()
}

func TestFromDirFollowsItsFiles(t *testing.T) {
	ca := process.NewCA(t)
	addr, dir := serveRole(t, ca), ca.Issue(certs.RoleClient, "ann", time.Hour)
	dial, err := FromDir(dir)
	require.NoError(t, err)
	role := func() string {
		nc, err := dial(t.Context(), addr)
		require.NoError(t, err)
		defer nc.Close()
		text, err := io.ReadAll(nc)
		require.NoError(t, err)
		return string(text)
	}
	require.Equal(t, "client", role())
	ca.Issue(certs.RoleAdmin, "ann", time.Hour)
	require.Equal(t, "admin", role())
	require.NoError(t, os.Remove(certs.InDir(dir).Key))
	require.Equal(t, "admin", role())
	_, err = FromDir(dir)
	require.ErrorIs(t, err, client.ErrTLS)
}

func TestFromConfigChecksTheHost(t *testing.T) {
	ca := process.NewCA(t)
	config := ca.Config("")
	config.ServerName = "other.test"
	_, err := FromConfig(config)(t.Context(), serveRole(t, ca))
	require.ErrorIs(t, err, client.ErrTLS)
	require.ErrorContains(t, err, "not other.test")
}
