// Package clienttls connects a client to its servers with TLS:
//
//	dial, err := clienttls.FromDir("/etc/shop/leasecache")
//	c, err := client.New(client.Options{Addr: "cache.example.com:11211", Dial: dial, TTL: time.Hour}) // the TTL is for writes that bypass the client
//
// It is a package of its own because TLS adds megabytes to a program. Errors that the settings of
// client or server cause match [client.ErrTLS].
package clienttls

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"sync/atomic"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/internal/certs"
	"github.com/leasecache/leasecache/internal/tcpdial"
)

// Dial is the type of [client.Options.Dial].
type Dial = func(ctx context.Context, addr string) (net.Conn, error)

// FromDir uses the files of a directory: ca.crt with the authorities to trust, and tls.crt and tls.key
// if the client has a certificate. They are read again for each connection, so a renewal needs no
// restart. While they are unusable, the last good ones apply.
func FromDir(dir string) (Dial, error) {
	files := certs.InClientDir(dir)
	first, err := files.Client()
	if err != nil {
		return nil, fmt.Errorf("leasecache: %w: %w", client.ErrTLS, err)
	}
	var last atomic.Pointer[tls.Config]
	last.Store(first)
	return func(ctx context.Context, addr string) (net.Conn, error) {
		if config, err := files.Client(); err == nil {
			last.Store(config)
		}
		return dial(ctx, addr, last.Load())
	}, nil
}

// FromConfig uses the given settings, with at least TLS 1.3; nil trusts the system's authorities. The
// certificate of each node must be valid for config.ServerName, or without one for the host of the
// node's address.
func FromConfig(config *tls.Config) Dial {
	config = config.Clone()
	if config == nil {
		config = &tls.Config{}
	}
	config.MinVersion = max(config.MinVersion, tls.VersionTLS13)
	return func(ctx context.Context, addr string) (net.Conn, error) { return dial(ctx, addr, config) }
}

func dial(ctx context.Context, addr string, config *tls.Config) (net.Conn, error) {
	plain, err := tcpdial.Dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	if config.ServerName == "" {
		config = config.Clone()
		config.ServerName, _, _ = net.SplitHostPort(addr) // Dial has accepted the address
	}
	nc := tls.Client(plain, config)
	if err := nc.HandshakeContext(ctx); err != nil {
		_ = plain.Close() // err is the cause to report
		return nil, explain(err)
	}
	return conn{certs.Conn{Conn: nc}}, nil
}

type conn struct{ net.Conn }

func (c conn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if err != nil {
		err = explain(err)
	}
	return n, err
}

func explain(err error) error {
	switch {
	case certs.IsPlaintext(err):
		return fmt.Errorf("%w: the server replied without TLS: it has no --tls-dir, or too many connections", client.ErrTLS)
	case certs.IsRejection(err):
		return fmt.Errorf("%w: the server requires a valid client certificate, signed by its certificate authority (%w)", client.ErrTLS, err)
	case errors.As(err, new(*tls.CertificateVerificationError)):
		return fmt.Errorf("%w: %w", client.ErrTLS, err)
	}
	return err
}
