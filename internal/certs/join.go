package certs

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"slices"
	"time"

	"github.com/leasecache/leasecache/internal/neterror"
)

const (
	// joinProtocol is the ALPN name of a connection to the cluster port that has no certificate, and
	// carries nothing but one joinRequest and its joinReply.
	joinProtocol = "leasecache-join/1"

	maxJoinRequest = 16 << 10
	joinTimeout    = 5 * time.Second
	joinRetry      = time.Second
)

type joinRequest struct {
	Token string
	Key   []byte // public, in PKIX form
}

type joinReply struct {
	Cert, CA string // PEM
	Error    string
}

// Join makes a key, gets its certificate at one of the cluster addresses, and writes the files. It
// retries until the token expires or ctx ends, because the node that can sign may be away.
func (t *Token) Join(ctx context.Context, addrs []string, f Files, log *slog.Logger) error {
	key, keyText, err := newKey()
	if err != nil {
		return err
	}
	public, err := x509.MarshalPKIXPublicKey(key.Public())
	if err != nil {
		return err
	}
	for logged := ""; ; {
		if err := t.checkExpiry(); err != nil {
			return err
		}
		reply, err := t.askAll(ctx, addrs, public)
		if err == nil {
			return f.write(contents{reply.Cert, string(keyText), reply.CA})
		}
		if why := neterror.Text(err); why != logged && ctx.Err() == nil {
			logged = why
			log.Warn("cannot get a certificate for the join token; retrying", "error", why)
		}
		select {
		case <-time.After(joinRetry):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// askAll tries every IP address of a name, as only one of its nodes may have the authority's key.
func (t *Token) askAll(ctx context.Context, addrs []string, public []byte) (joinReply, error) {
	var errs []error
	for _, addr := range addrs {
		host, port, _ := net.SplitHostPort(addr) // the lookup rejects an empty host
		ips, err := net.DefaultResolver.LookupHost(ctx, host)
		errs = append(errs, err)
		slices.Sort(ips)
		for _, ip := range ips {
			at := net.JoinHostPort(ip, port)
			reply, err := t.ask(ctx, at, public)
			if err == nil {
				return reply, nil
			}
			errs = append(errs, fmt.Errorf("%s: %w", at, err))
		}
	}
	return joinReply{}, errors.Join(errs...)
}

func (t *Token) ask(ctx context.Context, addr string, public []byte) (reply joinReply, err error) {
	ctx, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()
	d := tls.Dialer{Config: &tls.Config{
		MinVersion: tls.VersionTLS13, NextProtos: []string{joinProtocol},
		InsecureSkipVerify: true, VerifyConnection: t.verifyCluster, // by the hash, as there is no CA file yet
	}}
	nc, err := d.DialContext(ctx, "tcp", addr)
	if err != nil {
		return reply, err
	}
	context.AfterFunc(ctx, func() { _ = nc.Close() })
	if err := json.NewEncoder(nc).Encode(joinRequest{t.text, public}); err != nil {
		return reply, err
	}
	if err = json.NewDecoder(io.LimitReader(nc, 2*maxFile)).Decode(&reply); err == nil && reply.Error != "" {
		err = errors.New(reply.Error)
	}
	return reply, err
}

// verifyCluster demands a node of the token's authority.
func (t *Token) verifyCluster(s tls.ConnectionState) error {
	if s.NegotiatedProtocol != joinProtocol {
		return errors.New("not the cluster port of a node: give --join the address of its --cluster")
	}
	for _, c := range s.PeerCertificates {
		if hashOf(c) == t.hash {
			return verifyNode(s.PeerCertificates, poolOf(c), x509.ExtKeyUsageServerAuth)
		}
	}
	return errors.New("the node and the join token belong to different authorities: check --join")
}

// joinServer returns the TLS configuration for nodes that join with a token. It also shows the authorities, of which a new node knows
// only a hash.
func (m *material) joinServer() *tls.Config {
	c := m.server(tls.NoClientCert)
	c.NextProtos = []string{joinProtocol}
	shown := slices.Clone(m.pair.Certificate)
	for _, ca := range m.authorities {
		shown = append(shown, ca.Raw)
	}
	c.Certificates[0].Certificate = shown
	return c
}

// serveJoin reads the authority's key for each request, so the file need only be there while nodes join.
func (s *Store) serveJoin(nc net.Conn) error {
	var req joinRequest
	if json.NewDecoder(io.LimitReader(nc, maxJoinRequest)).Decode(&req) != nil {
		return errors.New("incomplete request for a certificate")
	}
	out := json.NewEncoder(nc)
	a, err := openAuthority(s.current.Load().authorities, s.files.AuthorityKey())
	if err != nil {
		_ = out.Encode(joinReply{Error: "the node cannot sign: it needs ca.key beside its CA file"}) // err is the cause to report
		return fmt.Errorf("cannot sign for a join token: %w", err)
	}
	c, err := a.redeem(req.Token, req.Key)
	if err != nil {
		_ = out.Encode(joinReply{Error: err.Error()})
		return err
	}
	s.log.Info("issued a node certificate for a join token", "name", c.Subject.CommonName, "serial", c.SerialNumber.Text(16), "to", nc.RemoteAddr().String())
	return out.Encode(joinReply{Cert: string(encodeCertificates(c)), CA: string(encodeCertificates(a.bundle...))})
}
