package main

import (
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

func TestAdviceForAnExpiredNode(t *testing.T) {
	err := &tls.CertificateVerificationError{Err: x509.CertificateInvalidError{Cert: new(x509.Certificate), Reason: x509.Expired}}
	require.ErrorContains(t, new(options).connectionError(err, 0), "leasectl ca renew")
}
