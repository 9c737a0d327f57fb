package certs

import (
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestJoin(t *testing.T) {
	dir := t.TempDir()
	a := must(NewAuthority(dir))
	signer := node(t, a)
	put(t, keyBeside(signer.Store.files.CA), must(os.ReadFile(dir+"/ca.key")))
	addr, results := serve(t, signer.Accept)
	keyless, _ := serve(t, node(t, a).Accept)
	n4 := Subject{RoleNode, "n4", []string{"n4.test"}}
	text := must(a.Token(n4, time.Hour, time.Hour))
	token, files := must(ParseToken(text)), InDir(t.TempDir()+"/new")
	secret := text[strings.LastIndex(text, "."):]
	require.NotContains(t, fmt.Sprintf("%+v", token), secret)

	require.NoError(t, token.Join(t.Context(), []string{keyless, addr}, files, noLog))
	require.ErrorIs(t, <-results, ErrDone, "the connection must not be served as that of a node")
	joined := &Nodes{Store: must(Open(files, noLog))}
	require.NoError(t, joined.Store.Certificates()[0].VerifyHostname("n4.test"))
	require.NoError(t, errors.Join(connect(t, joined, signer)))
	require.EqualValues(t, 0o600, must(os.Stat(files.Key)).Mode())

	public := must(x509.MarshalPKIXPublicKey(authority(t).key.Public()))
	other := must(a.Token(n1, time.Hour, time.Hour))
	for why, text := range map[string]string{
		"expired":               must(a.Token(n4, time.Hour, -time.Minute)),
		"was not made with":     other[:len(other)-len(secret)] + secret,
		"different authorities": must(authority(t).Token(n4, time.Hour, time.Hour)),
	} {
		_, err := must(ParseToken(text)).ask(t.Context(), addr, public)
		require.ErrorContains(t, err, why)
	}

	// The authority's certificate is public: to show it proves nothing.
	foreign := authority(t)
	foreign.bundle = a.bundle
	addr, _ = serve(t, node(t, foreign).Accept)
	_, err := token.ask(t.Context(), addr, public)
	require.ErrorContains(t, err, "unknown authority")
}
