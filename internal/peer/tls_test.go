package peer

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/certs"
)

func TestTLSModes(t *testing.T) {
	a, err := certs.NewAuthority(t.TempDir())
	require.NoError(t, err)
	store := func(role certs.Role) *certs.Store {
		dir := t.TempDir()
		_, err := a.Issue(dir, certs.Subject{Role: role, Name: "x"}, time.Hour)
		require.NoError(t, err)
		s, err := certs.Open(certs.InDir(dir), slog.New(slog.DiscardHandler))
		require.NoError(t, err)
		return s
	}
	accepts, requires := &certs.Nodes{Store: store(certs.RoleNode), Plaintext: true}, &certs.Nodes{Store: store(certs.RoleNode)}
	slow := times{dial: time.Minute, handshake: time.Minute}
	for _, tc := range []struct {
		from, to *certs.Nodes
		fails    string
	}{
		{nil, accepts, ""}, {accepts, nil, ""}, {accepts, accepts, ""},
		{accepts, requires, ""}, {requires, accepts, ""}, {requires, requires, ""},
		{nil, requires, "requires TLS: start this node with --tls-dir"},
		{requires, nil, "uses no TLS"},
		{&certs.Nodes{Store: store(certs.RoleClient)}, requires, "rejected this node's certificate"},
	} {
		l := serve(t, Config{Hello: hello("n2"), TLS: tc.to, times: slow}, serveWith(echo))
		p := pool(t, Config{Hello: hello("n1"), TLS: tc.from, Address: at(l), times: slow})
		payload := strings.Repeat("v", 100_000)
		if got := ask(t, p, payload); tc.fails == "" {
			require.NoError(t, got.err)
			require.Equal(t, "re "+payload, got.reply)
		} else {
			require.ErrorContains(t, got.err, tc.fails)
			require.False(t, got.sent)
		}
		p.Close()
		require.NoError(t, l.Close())
		require.Empty(t, l.mu.conns)
	}
}
