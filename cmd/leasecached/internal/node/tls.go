package node

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"time"

	"github.com/leasecache/leasecache/cmd/leasecached/internal/config"
	"github.com/leasecache/leasecache/internal/certs"
)

// watchCertsEvery is how often the certificate files are checked for changes.
const watchCertsEvery = time.Second

// clientAuth returns the policy for client certificates on the client port and the admin port.
func clientAuth(c *config.Config) tls.ClientAuthType {
	if c.TLSClientCerts == "require" {
		return tls.RequireAndVerifyClientCert
	}
	return tls.VerifyClientCertIfGiven
}

// nodeTLS secures the cluster port; nil without TLS.
func nodeTLS(c *config.Config, store *certs.Store) *certs.Nodes {
	if store == nil {
		return nil
	}
	return &certs.Nodes{Store: store, Plaintext: !c.RequiresTLS()}
}

// needsCertificate reports whether the start must first redeem the join token.
func needsCertificate(c *config.Config) bool { return c.JoinToken != nil && !c.TLSFiles().HasCert() }

// startTLS sets c.certs, which reloads changed files until ctx ends.
func (c *Command) startTLS(ctx context.Context) (err error) {
	cfg := &c.Config
	if !cfg.HasTLS() {
		return nil
	}
	if needsCertificate(cfg) {
		c.notifySystemd("READY=1\nSTATUS=waiting for a certificate")
		if err := cfg.JoinToken.Join(ctx, cfg.Join, cfg.TLSFiles(), c.log); err != nil {
			return config.UsageError{Err: fmt.Errorf("%s: %w", cfg.Source("join-token"), err)}
		}
	}
	if c.certs, err = c.openCerts(); err != nil {
		return config.UsageError{Err: err}
	}
	own := c.certs.Certificates()[0]
	c.log.Info("using TLS", "mode", cfg.TLSMode, "name", own.Subject.CommonName, "expires", own.NotAfter)
	go c.certs.Watch(ctx, watchCertsEvery)
	return nil
}

func (c *Command) openCerts() (*certs.Store, error) {
	files := c.Config.TLSFiles()
	store, err := certs.Open(files, c.log)
	if err != nil {
		return nil, fmt.Errorf("cannot use TLS: %w", err)
	}
	switch err := store.CheckNode(); {
	case err == nil || c.Config.Ephemeral:
	case len(c.Config.Join) > 0:
		return nil, fmt.Errorf("other nodes would reject %s: %w", files.Cert, err)
	default:
		c.log.Warn("other nodes would reject this node's certificate; it can only run as a one-node cluster", "error", err)
	}
	return store, nil
}

// certifiedAddr returns the address to publish for a port that was opened as listen and is reached at
// addr. A socket knows only its IP address, but certificates often have only names. It returns false
// if clients will reject the certificate there.
func certifiedAddr(store *certs.Store, advertise, addr, listen string) (string, bool) {
	_, port, err := net.SplitHostPort(addr)
	if store == nil || err != nil {
		return addr, true
	}
	candidates := []string{addr, listen}
	if !config.IsLoopback(addr) {
		candidates = append(candidates, advertise)
	}
	for _, host := range candidates {
		if h, _, err := net.SplitHostPort(host); err == nil {
			host = h
		}
		if store.Certificates()[0].VerifyHostname(host) == nil {
			return net.JoinHostPort(host, port), true
		}
	}
	return addr, false
}
