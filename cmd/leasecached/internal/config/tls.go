package config

import (
	"cmp"

	"github.com/leasecache/leasecache/internal/certs"
)

// TLSFiles returns the files in --tls-dir, unless --tls-cert, --tls-key or --tls-ca override them.
func (c *Config) TLSFiles() (f certs.Files) {
	if c.TLSDir != "" {
		f = certs.InDir(c.TLSDir)
	}
	return certs.Files{Cert: cmp.Or(c.TLSCert, f.Cert), Key: cmp.Or(c.TLSKey, f.Key), CA: cmp.Or(c.TLSCA, f.CA)}
}

// HasTLS reports whether any file for TLS is set.
func (c *Config) HasTLS() bool { return c.TLSFiles() != certs.Files{} }

// RequiresTLS reports whether TCP connections without TLS are rejected.
func (c *Config) RequiresTLS() bool { return c.HasTLS() && c.TLSMode != "accept" }

// tlsConflicts returns the mistakes in the settings of TLS.
func (c *Config) tlsConflicts() (wrong mistakes) {
	f := c.TLSFiles()
	switch {
	case c.HasTLS() && (f.Cert == "" || f.Key == ""):
		wrong.add("TLS needs a certificate and its key: give --tls-dir, or --tls-cert and --tls-key")
	case c.HasTLS() && f.CA == "" && len(c.Join) > 0:
		wrong.add("%s with TLS needs --tls-ca, to check the certificates of other nodes", c.Source("join"))
	case !c.HasTLS() && c.TLSMode == "accept":
		wrong.add("%s needs a certificate: give --tls-dir; `leasectl ca init` creates one", c.Source("tls-mode"))
	}
	switch {
	case c.TLSClientCerts != "require":
	case f.CA == "":
		wrong.add("%s needs --tls-dir or --tls-ca, to check the certificates", c.Source("tls-client-certs"))
	case c.TLSMode == "accept":
		wrong.add("--tls-client-certs require and --tls-mode accept cannot be used together: a client without TLS cannot present a certificate")
	}
	if c.JoinToken != nil && (!c.HasTLS() || len(c.Join) == 0) {
		wrong.add("%s needs --join with a node that has ca.key, and --tls-dir to store the certificate", c.Source("join-token"))
	}
	return wrong
}
