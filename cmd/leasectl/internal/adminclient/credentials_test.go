package adminclient

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTokenFilesFromWindows(t *testing.T) {
	c := credentials{tokenFile: t.TempDir() + "/token"}
	for _, text := range []string{"\uFEFFa:b\r\n", "\xFF\xFEa\x00:\x00b\x00\r\x00\n\x00"} {
		require.NoError(t, os.WriteFile(c.tokenFile, []byte(text), 0o600))
		token, err := c.tokenFor("localhost:1")
		require.NoError(t, err)
		require.Equal(t, "a:b", token)
	}
}

func TestTokenStaysOnLoopbackForAllNodes(t *testing.T) {
	t.Setenv(tokenVariable, "ann:secret")
	with, err := new(Client).ClientOptions("127.0.0.1:1")
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	cancel() // nothing is dialled
	_, err = with.Dial(ctx, "10.0.0.2:11211")
	require.ErrorContains(t, err, "without encryption")
	_, err = with.Dial(ctx, "127.0.0.1:1")
	require.ErrorIs(t, err, context.Canceled)
}

func TestAdviceForAnExpiredNode(t *testing.T) {
	err := &tls.CertificateVerificationError{Err: x509.CertificateInvalidError{Cert: new(x509.Certificate), Reason: x509.Expired}}
	require.ErrorContains(t, new(Client).connectionError(err, 0), "leasectl ca renew")
}

func TestTokenNeedsTLSForAHostName(t *testing.T) {
	t.Setenv(tokenVariable, "ann:secret")
	_, err := new(credentials).tokenFor("cache.test:11212")
	require.ErrorContains(t, err, "without encryption")
}
