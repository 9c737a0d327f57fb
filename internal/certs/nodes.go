package certs

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"slices"
)

// Nodes is mutual TLS on the cluster port. Each side demands a certificate with the role node. Its
// hosts do not matter: nodes change their addresses, may share one certificate, and are trusted alike.
type Nodes struct {
	Store *Store
	// Plaintext also allows nodes without TLS, in both directions, while a cluster changes to it.
	Plaintext bool
}

// Errors of Accept.
var (
	ErrPlaintext = errors.New("the other side uses no TLS, which this node requires: give it a certificate, or use --tls-mode accept until all nodes have one")
	// ErrDone means that nothing is left to serve or to report: the connection was a check of the port,
	// or a new node has got its certificate.
	ErrDone = errors.New("the connection has ended")
)

// Dial secures a connection from dial. Only a reply without TLS leads to plaintext, never a bad certificate.
func (n *Nodes) Dial(ctx context.Context, addr string, dial func(context.Context, string) (net.Conn, error)) (net.Conn, error) {
	nc, err := dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	m := n.Store.current.Load()
	c := m.client()
	c.InsecureSkipVerify = true // replaced by the next check, which ignores the host
	c.VerifyConnection = func(s tls.ConnectionState) error {
		return verifyNode(s.PeerCertificates, m.roots, x509.ExtKeyUsageServerAuth)
	}
	tc := tls.Client(nc, c)
	if err = tc.HandshakeContext(ctx); err == nil {
		return Conn{tc}, nil
	}
	_ = nc.Close()
	switch {
	case !IsPlaintext(err):
	case n.Plaintext:
		return dial(ctx, addr)
	default:
		err = ErrPlaintext
	}
	return nil, fmt.Errorf("TLS with %s: %w", addr, err)
}

// Accept secures an accepted connection, within the deadline that it has. After an error the caller
// closes it.
func (n *Nodes) Accept(raw net.Conn) (net.Conn, error) {
	nc, isTLS, err := sniff(raw)
	switch {
	case err != nil:
		return nil, ErrDone
	case !isTLS && n.Plaintext:
		return nc, nil
	case !isTLS:
		return nil, ErrPlaintext
	}
	m, joining := n.Store.current.Load(), false
	tc := tls.Server(nc, &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		if err := n.Store.nodePace.await(raw); err != nil {
			return nil, err
		}
		joining = slices.Contains(hello.SupportedProtos, joinProtocol)
		if joining {
			return m.joinServer(), nil
		}
		c := m.server(tls.RequestClientCert)
		c.VerifyConnection = func(s tls.ConnectionState) error {
			return verifyNode(s.PeerCertificates, m.roots, x509.ExtKeyUsageClientAuth)
		}
		return c, nil
	}})
	switch err := tc.Handshake(); {
	case IsRejection(err):
		return nil, fmt.Errorf("the other side does not trust this node's certificate: compare their CA files (%w)", err)
	case err != nil:
		return nil, err
	case joining:
		if err := n.Store.serveJoin(tc); err != nil {
			return nil, err
		}
		return nil, ErrDone
	}
	return Conn{tc}, nil
}
