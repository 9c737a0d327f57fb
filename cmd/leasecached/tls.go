package main

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"time"

	"github.com/leasecache/leasecache/internal/certs"
)

// watchCertsEvery is how often the files of the certificates are compared.
const watchCertsEvery = time.Second

// tlsFiles returns the files of --tls-dir, except for those that are named by themselves.
func (c *Config) tlsFiles() (f certs.Files) {
	if c.TLSDir != "" {
		f = certs.InDir(c.TLSDir)
	}
	return certs.Files{Cert: cmp.Or(c.TLSCert, f.Cert), Key: cmp.Or(c.TLSKey, f.Key), CA: cmp.Or(c.TLSCA, f.CA)}
}

func (c *Config) hasTLS() bool { return c.tlsFiles() != certs.Files{} }

// requiresTLS reports whether TCP connections without TLS are rejected.
func (c *Config) requiresTLS() bool { return c.hasTLS() && c.TLSMode != "accept" }

// clientAuth is what the client and admin ports demand of certificates.
func (c *Config) clientAuth() tls.ClientAuthType {
	if c.TLSClientCerts == "require" {
		return tls.RequireAndVerifyClientCert
	}
	return tls.VerifyClientCertIfGiven
}

// nodeTLS secures the cluster port; nil without TLS.
func (c *Config) nodeTLS() *certs.Nodes {
	if c.Certs == nil {
		return nil
	}
	return &certs.Nodes{Store: c.Certs, Plaintext: !c.requiresTLS()}
}

func setJoinToken(c *Config, text string) (err error) {
	if text != "" {
		c.JoinToken, err = certs.ParseToken(text)
	}
	return err
}

// tlsConflicts returns the mistakes in the settings of TLS.
func (c *Config) tlsConflicts() (wrong mistakes) {
	f := c.tlsFiles()
	switch {
	case c.hasTLS() && (f.Cert == "" || f.Key == ""):
		wrong.add("TLS needs a certificate and its key: give --tls-dir, or --tls-cert and --tls-key")
	case c.hasTLS() && f.CA == "" && len(c.Join) > 0:
		wrong.add("%s with TLS needs --tls-ca, to check the certificates of other nodes", c.source("join"))
	case !c.hasTLS() && c.TLSMode == "accept":
		wrong.add("%s needs a certificate: give --tls-dir; `leasectl ca init` makes one", c.source("tls-mode"))
	}
	switch {
	case c.TLSClientCerts != "require":
	case f.CA == "":
		wrong.add("%s needs --tls-dir or --tls-ca, to check the certificates", c.source("tls-client-certs"))
	case c.TLSMode == "accept":
		wrong.add("--tls-client-certs require and --tls-mode accept exclude each other: a client without TLS shows no certificate")
	}
	if c.JoinToken != nil && (!c.hasTLS() || len(c.Join) == 0) {
		wrong.add("%s needs --join with a node that has ca.key, and --tls-dir to store the certificate", c.source("join-token"))
	}
	return wrong
}

// needsCertificate reports whether the start must first redeem the join token.
func (c *Config) needsCertificate() bool { return c.JoinToken != nil && !c.tlsFiles().HasCert() }

// startTLS sets Config.Certs, which follows its files until ctx ends.
func (c *Command) startTLS(ctx context.Context) (err error) {
	cfg := &c.Config
	if !cfg.hasTLS() {
		return nil
	}
	if cfg.needsCertificate() {
		c.notifySystemd("READY=1\nSTATUS=waiting for a certificate")
		if err := cfg.JoinToken.Join(ctx, cfg.Join, cfg.tlsFiles(), c.log); err != nil {
			return usagef("%s: %w", cfg.source("join-token"), err)
		}
	}
	if cfg.Certs, err = c.openCerts(); err != nil {
		return usageError{err}
	}
	own := cfg.Certs.Certificates()[0]
	c.log.Info("using TLS", "mode", cfg.TLSMode, "name", own.Subject.CommonName, "expires", own.NotAfter)
	go cfg.Certs.Watch(ctx, watchCertsEvery)
	return nil
}

func (c *Command) openCerts() (*certs.Store, error) {
	files := c.Config.tlsFiles()
	store, err := certs.Open(files, c.log)
	if err != nil {
		return nil, fmt.Errorf("cannot use TLS: %w", err)
	}
	switch err := store.CheckNode(); {
	case err == nil || c.Config.Ephemeral:
	case len(c.Config.Join) > 0:
		return nil, fmt.Errorf("other nodes would reject %s: %w", files.Cert, err)
	default:
		c.log.Warn("other nodes would reject this node's certificate; it can only serve alone", "error", err)
	}
	return store, nil
}

// certifiedAddr returns the address to publish for a port that was opened as listen and is reached at
// addr. A socket knows only its IP address, but certificates often have only names. It returns false
// if clients will reject the certificate there.
func (c *Config) certifiedAddr(addr, listen string) (string, bool) {
	_, port, err := net.SplitHostPort(addr)
	if c.Certs == nil || err != nil {
		return addr, true
	}
	candidates := []string{addr, listen}
	if !isLoopback(addr) {
		candidates = append(candidates, c.Advertise)
	}
	for _, host := range candidates {
		if h, _, err := net.SplitHostPort(host); err == nil {
			host = h
		}
		if c.Certs.Certificates()[0].VerifyHostname(host) == nil {
			return net.JoinHostPort(host, port), true
		}
	}
	return addr, false
}
