package certs

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"strings"

	"github.com/leasecache/leasecache/internal/textfile"
)

// tidy undoes what editors and cat do to PEM files, and package pem rejects: UTF-16,
// byte-order marks (also between two files), indentation, and a missing line end between two files.
func tidy(data []byte) []byte {
	var text []byte
	for line := range strings.Lines(strings.ReplaceAll(textfile.Decode(data), "\uFEFF", "")) {
		text = append(text, strings.TrimLeft(line, " \t")...)
	}
	return bytes.ReplaceAll(text, []byte("----------BEGIN"), []byte("-----\n-----BEGIN"))
}

func hasKey(text []byte) bool { return bytes.Contains(text, []byte("PRIVATE KEY-----")) }

// parseCertificates returns at least one certificate. Unlike package x509 it rejects a text with a
// damaged block, which may be a file that is being written.
func parseCertificates(source string, text []byte) (all []*x509.Certificate, err error) {
	begun := bytes.Count(text, []byte("-----BEGIN"))
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		begun--
		if block.Type != "CERTIFICATE" {
			continue
		}
		c, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", source, err)
		}
		all = append(all, c)
	}
	switch {
	case begun > 0:
		return nil, fmt.Errorf("%s is truncated or damaged", source)
	case len(all) == 0 && hasKey(text):
		return nil, fmt.Errorf("%s contains a key, but no certificate", source)
	case len(all) == 0:
		return nil, fmt.Errorf("%s has no certificate in PEM form: openssl converts DER and PKCS#12; %s", source, textfile.Hint)
	}
	return all, nil
}

func encodeCertificates(all ...*x509.Certificate) (text []byte) {
	for _, c := range all {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw})...)
	}
	return text
}

// newKey returns a key and its PEM form. Every TLS 1.3 library has P-256; browsers lack Ed25519.
func newKey() (crypto.Signer, []byte, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, nil, err
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	return key, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), err
}
