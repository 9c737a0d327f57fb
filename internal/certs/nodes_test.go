package certs

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestOnlyNodesInBothDirections(t *testing.T) {
	a := authority(t)
	good := node(t, a)
	good.Plaintext = true // a bad certificate must not lead to plaintext
	require.NoError(t, errors.Join(connect(t, good, node(t, a))))
	units := func(u ...string) func(*x509.Certificate) {
		return func(c *x509.Certificate) { c.Subject.OrganizationalUnit = u }
	}
	for _, tc := range []struct {
		why    string
		by     *Authority
		change func(*x509.Certificate)
	}{
		{"expired at", a, func(c *x509.Certificate) { c.NotAfter = time.Now().Add(-time.Minute) }},
		{"not valid before", a, func(c *x509.Certificate) { c.NotBefore = time.Now().Add(time.Hour) }},
		{"key usage", a, func(c *x509.Certificate) { c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageCodeSigning} }},
		{"unknown authority", authority(t), units("leasecache-node")},
		{"role client", a, units("leasecache-client")},
		{"role admin", a, units("leasecache-admin")},
		{"role none", a, units("node")},
		{"role none", a, units("leasecache-node", "leasecache-client")},
	} {
		bad := node(t, a)
		m := bad.Store.current.Load()
		c := n1.template()
		c.NotBefore, c.NotAfter = a.cert.NotBefore, a.cert.NotAfter
		tc.change(c)
		m.pair = tls.Certificate{PrivateKey: m.pair.PrivateKey, Certificate: [][]byte{must(create(c, tc.by.cert, m.chain[0].PublicKey, tc.by.key)).Raw}}

		dialer, listener := connect(t, bad, good)
		require.True(t, IsRejection(dialer), "%s: %v", tc.why, dialer)
		require.ErrorContains(t, listener, tc.why)
		dialer, _ = connect(t, good, bad)
		require.ErrorContains(t, dialer, tc.why)
	}
}

func TestIntermediate(t *testing.T) {
	root, key := authority(t), authority(t).key
	middle := must(create(&x509.Certificate{
		Subject: pkix.Name{CommonName: "middle"}, NotBefore: root.cert.NotBefore, NotAfter: root.cert.NotAfter, IsCA: true, BasicConstraintsValid: true,
	}, root.cert, key.Public(), root.key))
	n := node(t, &Authority{middle, key, root.bundle})
	require.ErrorContains(t, n.Store.CheckNode(), "intermediates")
	put(t, n.Store.files.Cert, encodeCertificates(n.Store.Certificates()[0], middle))
	require.True(t, n.Store.Reload())
	require.NoError(t, errors.Join(connect(t, n, node(t, root))))
	require.NoError(t, errors.Join(connect(t, node(t, root), n)))
}

func TestPlaintextOnlyIfAllowed(t *testing.T) {
	addr, _ := serve(t, func(nc net.Conn) (net.Conn, error) { return nc, nil })
	n := node(t, authority(t))
	_, err := n.Dial(t.Context(), addr, dialTCP)
	require.ErrorIs(t, err, ErrPlaintext)
	n.Plaintext = true
	nc := must(n.Dial(t.Context(), addr, dialTCP))
	defer nc.Close()
	require.IsType(t, &net.TCPConn{}, nc)
}
