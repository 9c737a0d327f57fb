package certs

import (
	"cmp"
	"crypto"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"path/filepath"
	"slices"
	"time"
)

const (
	authorityLife = 10 * 365 * 24 * time.Hour
	clockSkew     = time.Hour // certificates are valid from this long before they were issued
)

// Authority issues certificates. Its directory has ca.key, and ca.crt with the certificate of that key,
// possibly among those of other authorities.
type Authority struct {
	cert   *x509.Certificate
	key    crypto.Signer
	bundle []*x509.Certificate
}

// keyBeside returns the path of an authority's key, given that of its certificate.
func keyBeside(ca string) string { return filepath.Join(filepath.Dir(ca), "ca.key") }

// NewAuthority creates an authority in a directory that has none.
func NewAuthority(dir string) (*Authority, error) {
	path := InDir(dir).CA
	if exists(path) || exists(keyBeside(path)) {
		return nil, fmt.Errorf("%s already has an authority: `leasectl ca issue` makes more certificates with it", dir)
	}
	key, keyText, err := newKey()
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{
		Subject:   pkix.Name{CommonName: "Leasecache CA " + rand.Text()[:8]}, // two must differ in a bundle and in a log
		NotBefore: time.Now().Add(-clockSkew), NotAfter: time.Now().Add(authorityLife),
		KeyUsage: x509.KeyUsageCertSign, IsCA: true, BasicConstraintsValid: true,
	}
	cert, err := create(template, template, key.Public(), key)
	if err != nil {
		return nil, err
	}
	if err := writeFile(keyBeside(path), keyText, 0o600); err != nil {
		return nil, err
	}
	return &Authority{cert, key, []*x509.Certificate{cert}}, writeFile(path, encodeCertificates(cert), 0o644)
}

// OpenAuthority reads the authority of a directory.
func OpenAuthority(dir string) (*Authority, error) {
	path := InDir(dir).CA
	bundle, err := readCertificates(path)
	if err != nil {
		return nil, err
	}
	return openAuthority(bundle, keyBeside(path))
}

func openAuthority(bundle []*x509.Certificate, keyPath string) (*Authority, error) {
	keyText, err := readFile(keyPath)
	if err != nil {
		return nil, err
	}
	for _, c := range bundle {
		if pair, err := tls.X509KeyPair(encodeCertificates(c), keyText); err == nil && c.IsCA {
			return &Authority{c, pair.PrivateKey.(crypto.Signer), bundle}, nil
		}
	}
	return nil, fmt.Errorf("%s is not the key of an authority in the CA file, or has a passphrase", keyPath)
}

// Issue writes a new key, its certificate and the authorities to a directory, in place of those that it has.
func (a *Authority) Issue(dir string, s Subject, life time.Duration) (*x509.Certificate, error) {
	key, keyText, err := newKey()
	if err != nil {
		return nil, err
	}
	c, err := a.sign(s, key.Public(), life)
	if err != nil {
		return nil, err
	}
	return c, InDir(dir).write(contents{string(encodeCertificates(c)), string(keyText), string(encodeCertificates(a.bundle...))})
}

// Renew replaces the certificate of a directory by one for the same subject and key. It does not need
// that key. The old certificate may have expired, but must be from an authority of the bundle: its
// holder could have written any role into another one.
func (a *Authority) Renew(dir string, life time.Duration) (*x509.Certificate, error) {
	path := InDir(dir).Cert
	text, err := readFile(path)
	if err != nil {
		return nil, err
	}
	if hasKey(text) {
		return nil, fmt.Errorf("%s also has a key, which a renewal would overwrite: move the key to tls.key", path)
	}
	chain, err := parseCertificates(path, text)
	if err != nil {
		return nil, err
	}
	old := chain[0]
	if !slices.ContainsFunc(a.bundle, func(ca *x509.Certificate) bool { return old.CheckSignatureFrom(ca) == nil }) {
		return nil, fmt.Errorf("%s is from another authority, %.64q: `leasectl ca issue` makes a new certificate", path, old.Issuer.CommonName)
	}
	c, err := a.sign(SubjectOf(old), old.PublicKey, life)
	if err != nil {
		return nil, err
	}
	return c, writeFile(path, encodeCertificates(c), 0o644)
}

func (a *Authority) sign(s Subject, key crypto.PublicKey, life time.Duration) (*x509.Certificate, error) {
	if err := cmp.Or(s.Check(), checkDates(a.cert)); err != nil {
		return nil, err
	}
	c := s.template()
	c.NotBefore, c.NotAfter = time.Now().Add(-clockSkew), time.Now().Add(min(life, time.Until(a.cert.NotAfter)))
	return create(c, a.cert, key, a.key)
}

func create(template, parent *x509.Certificate, key crypto.PublicKey, signer crypto.Signer) (*x509.Certificate, error) {
	der, err := x509.CreateCertificate(rand.Reader, template, parent, key, signer)
	if err != nil {
		return nil, err
	}
	return x509.ParseCertificate(der)
}
