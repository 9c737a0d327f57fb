package node

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/cmd/leasecached/internal/config"
	"github.com/leasecache/leasecache/internal/certs"
	"github.com/leasecache/leasecache/internal/test/process"
)

func TestTLSMistakes(t *testing.T) {
	ca := process.NewCA(t)
	for line, want := range map[string]string{
		"--tls-cert c":               "needs a certificate and its key",
		"--tls-mode accept":          "--tls-mode needs a certificate",
		"--tls-client-certs require": "needs --tls-dir or --tls-ca",
		"--join-token lcjoin1.a.b.c": "not a join token",

		"--tls-cert c --tls-key k --join 127.0.0.1:1":              "needs --tls-ca",
		"--tls-dir d --tls-mode accept --tls-client-certs require": "cannot be used together",

		"--tls-dir " + ca.Dir: "tls.crt: no such file",
		"--tls-dir " + ca.Issue(certs.RoleNode, "old", -time.Minute): "expired at",
		"--join 127.0.0.1:1 --tls-dir " + ca.Admin:                   "has the role admin",
	} {
		_, err := parse(t, nil, strings.Fields("--check-config "+line)...)
		require.ErrorContains(t, err, want)
		require.Equal(t, 2, ExitCode(err))
	}
}

func TestAdmissionDefaults(t *testing.T) {
	for line, want := range map[string]struct {
		perAddress int
		handshake  time.Duration
	}{
		"":                                     {},
		"--listen :1 --insecure --auth-file f": {},
		"--listen :1 --insecure --tls-dir d --tls-mode accept": {},
		"--tls-dir d":             {0, 5 * time.Second},
		"--listen :1 --tls-dir d": {2500, 5 * time.Second},
		"--listen :1 --tls-dir d --max-connections-per-address 0 --handshake-timeout 0": {},
		"--max-connections-per-address 7 --handshake-timeout 1s":                        {7, time.Second},
	} {
		c, _, err := config.Read(strings.Fields(line), nil, "")
		require.NoError(t, err)
		require.Equal(t, want.perAddress, admission(&c, nil).MaxPerAddress, line)
		require.Equal(t, want.handshake, admission(&c, nil).HandshakeTimeout, line)
	}
}

func TestCertifiedAddr(t *testing.T) {
	store, err := certs.Open(certs.InDir(process.NewCA(t, "*.cache.test", "192.0.2.1").Node), slog.New(slog.DiscardHandler))
	require.NoError(t, err)
	for _, tc := range []struct {
		addr, listen, advertise, want string
		ok                            bool
	}{
		{"192.0.2.1:1", "192.0.2.1:1", "a.cache.test", "192.0.2.1:1", true},
		{"192.0.2.2:1", "192.0.2.2:1", "a.cache.test:3", "a.cache.test:1", true},
		{"192.0.2.2:1", "b.cache.test:0", "", "b.cache.test:1", true},
		{"192.0.2.2:1", ":1", "", "192.0.2.2:1", false},
		{"", "none", "a.cache.test", "", true},
	} {
		got, ok := certifiedAddr(store, tc.advertise, tc.addr, tc.listen)
		require.Equal(t, tc.want, got)
		require.Equal(t, tc.ok, ok)
	}
}
