package certs

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"time"

	"github.com/leasecache/leasecache/internal/textfile"
)

// material is what Files had at one time. It never changes.
type material struct {
	from        contents
	pair        tls.Certificate     // empty without Files.Cert
	chain       []*x509.Certificate // of pair
	authorities []*x509.Certificate
	roots       *x509.CertPool // never nil, which would mean the system's authorities
}

func (f Files) load() (*material, error) {
	c, err := f.read()
	if err != nil {
		return nil, err
	}
	return f.parse(c)
}

func (f Files) parse(c contents) (m *material, err error) {
	m = &material{from: c}
	if f.CA != "" {
		if m.authorities, err = parseCertificates(f.CA, []byte(c.ca)); err != nil {
			return nil, err
		}
	}
	m.roots = poolOf(m.authorities...)
	if f.Cert == "" {
		return m, nil
	}
	if m.chain, err = parseCertificates(f.Cert, []byte(c.cert)); err != nil {
		return nil, err
	}
	if m.pair, err = tls.X509KeyPair([]byte(c.cert), []byte(c.key)); err != nil {
		return nil, f.keyError([]byte(c.key), m.chain, err)
	}
	if err := checkDates(m.chain[0]); err != nil {
		return nil, fmt.Errorf("%s: %w", f.Cert, err)
	}
	return m, nil
}

// keyError explains why a key and a chain are no pair.
func (f Files) keyError(key []byte, chain []*x509.Certificate, cause error) error {
	if !hasKey(key) {
		return fmt.Errorf("%s has no private key in PEM form; %s", f.Key, textfile.Hint)
	}
	for _, c := range chain[1:] {
		if _, err := tls.X509KeyPair(encodeCertificates(c), key); err == nil {
			return fmt.Errorf("%s is in the wrong order: put the certificate of %.64q first, then its intermediates", f.Cert, c.Subject.CommonName)
		}
	}
	return fmt.Errorf("%s must be the key of %s, without a passphrase: %w", f.Key, f.Cert, cause)
}

func poolOf(all ...*x509.Certificate) *x509.CertPool {
	pool := x509.NewCertPool()
	for _, c := range all {
		pool.AddCert(c)
	}
	return pool
}

func (m *material) server(auth tls.ClientAuthType) *tls.Config {
	if len(m.authorities) == 0 && auth == tls.VerifyClientCertIfGiven {
		auth = tls.NoClientCert // each would be rejected
	}
	return &tls.Config{
		MinVersion: tls.VersionTLS13, SessionTicketsDisabled: true, DynamicRecordSizingDisabled: true,
		Certificates: []tls.Certificate{m.pair}, ClientAuth: auth, ClientCAs: m.roots,
	}
}

func (m *material) client() *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS13, DynamicRecordSizingDisabled: true, RootCAs: m.roots,
		// Also to a server that names other authorities, so that it can say what is wrong.
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &m.pair, nil },
	}
}

// checkNode returns why nodes with the same authorities would reject the certificate.
func (m *material) checkNode() error {
	return cmp.Or(verifyNode(m.chain, m.roots, x509.ExtKeyUsageServerAuth), verifyNode(m.chain, m.roots, x509.ExtKeyUsageClientAuth))
}

// verifyNode returns why a chain is not that of a node. The text is the same at each attempt, so that
// logs can omit repetitions.
func verifyNode(chain []*x509.Certificate, roots *x509.CertPool, usage x509.ExtKeyUsage) error {
	if len(chain) == 0 {
		return errors.New("no certificate was presented: the cluster port is for nodes")
	}
	leaf := chain[0]
	name := leaf.Subject.CommonName
	if role := RoleOf(leaf); role != RoleNode {
		return fmt.Errorf("the certificate of %.64q has the role %s: a node needs one with OU=%s", name, role, RoleNode.unit())
	}
	_, err := leaf.Verify(x509.VerifyOptions{Roots: roots, Intermediates: poolOf(chain[1:]...), KeyUsages: []x509.ExtKeyUsage{usage}})
	invalid, _ := errors.AsType[x509.CertificateInvalidError](err)
	switch {
	case err == nil:
		return nil
	case invalid.Reason == x509.Expired:
		return cmp.Or(checkDates(invalid.Cert), err)
	case invalid.Reason == x509.IncompatibleUsage:
		return fmt.Errorf("the certificate of %.64q lacks an extended key usage: a node needs serverAuth and clientAuth", name)
	case errors.As(err, new(x509.UnknownAuthorityError)):
		return fmt.Errorf("the certificate of %.64q is from an unknown authority, %.64q: all nodes need it in their CA file, and intermediates after the certificate", name, leaf.Issuer.CommonName)
	}
	return fmt.Errorf("the certificate of %.64q is invalid: %w", name, err)
}

func checkDates(c *x509.Certificate) error {
	switch now := time.Now(); {
	case now.After(c.NotAfter):
		return fmt.Errorf("the certificate of %.64q expired at %s: renew it", c.Subject.CommonName, c.NotAfter.Format(time.RFC3339))
	case now.Before(c.NotBefore):
		return fmt.Errorf("the certificate of %.64q is not valid before %s: check the clocks", c.Subject.CommonName, c.NotBefore.Format(time.RFC3339))
	}
	return nil
}
