// Package adminclient sends leasectl's requests to the admin port of a node, with the TLS settings and the token of the command line.
// Each error is one sentence that tells the operator what to do.
package adminclient

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"
	"syscall"
	"time"

	"github.com/leasecache/leasecache/internal/certs"
	"github.com/leasecache/leasecache/internal/tcpdial"
	"github.com/leasecache/leasecache/server/admin/api"
)

const (
	// requestTimeout bounds a whole request: a command that waits for other nodes, or a long list.
	requestTimeout = 30 * time.Second
	// maxReplySize fits the longest list with the longest keys, in bytes.
	maxReplySize = 256 << 20
)

// Client sends requests to one node. It keeps no connection, so a copy with another Server is a client of that node.
type Client struct {
	Server  string        // the admin address, HOST:PORT
	Member  string        // the id of that node, if the cluster has named Server and the user has not
	Timeout time.Duration // for connecting, and for the start of the reply to a GET
	credentials
}

// Request sends a request to the admin port and decodes the reply into out. It also returns the reply's body, for -o json. An error
// is one sentence that says what to do.
//
// The reply to a GET must begin within --timeout. Other requests may wait for other nodes; see Command.
func (c *Client) Request(ctx context.Context, method, path string, query url.Values, in, out any) ([]byte, error) {
	return c.RequestWithin(ctx, requestTimeout, method, path, query, in, out)
}

// RequestWithin is Request with another limit than requestTimeout.
func (c *Client) RequestWithin(ctx context.Context, limit time.Duration, method, path string, query url.Values, in, out any) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	var body io.Reader
	if in != nil {
		b, err := json.Marshal(in)
		if err != nil {
			return nil, err
		}
		body = bytes.NewReader(b)
	}
	req, err := http.NewRequestWithContext(ctx, method, c.url(path, query), body)
	if err != nil {
		return nil, fmt.Errorf("--server %s: %w", c.Server, err)
	}
	if in != nil {
		req.Header.Set("Content-Type", "application/json")
	}
	replyTimeout := limit
	if method == http.MethodGet {
		replyTimeout = c.Timeout
	}
	res, err := c.send(req, replyTimeout)
	if err != nil {
		return nil, err
	}
	defer res.Body.Close()
	reply, err := io.ReadAll(io.LimitReader(res.Body, maxReplySize))
	if err != nil {
		return nil, c.connectionError(err, limit)
	}
	if res.StatusCode != http.StatusOK {
		var e api.Error
		if json.Unmarshal(reply, &e) == nil && e.Error != "" {
			if res.StatusCode == http.StatusNotFound {
				return nil, c.TooOld()
			}
			return nil, &StatusError{res.StatusCode, e.Error}
		}
		return nil, fmt.Errorf("%s replied %q to %s: --server must be the admin port of a leasecached of this version", c.Server, res.Status, path)
	}
	err = json.Unmarshal(reply, out)
	if err == nil && !bytes.HasPrefix(bytes.TrimSpace(reply), []byte("{")) {
		err = errors.New("no JSON object") // json.Unmarshal accepts null as an empty object
	}
	if err != nil {
		return nil, fmt.Errorf("%s did not reply like a leasecached: --server must be the admin port of one (%w)", c.Server, err)
	}
	return reply, nil
}

// StatusError is a node's reply that it has not executed a request.
type StatusError struct {
	Status int
	Text   string
}

func (e *StatusError) Error() string { return e.Text }

// Command sends a request that may wait for other nodes. It first checks that the node replies, so that a hung node
// does not execute the command later.
func (c *Client) Command(ctx context.Context, path string, in, out any) ([]byte, error) {
	if err := c.CheckAlive(ctx); err != nil {
		return nil, err
	}
	return c.Request(ctx, http.MethodPost, path, nil, in, out)
}

// CheckAlive returns an error if the node does not reply to a health check within --timeout. What it replies does not matter.
func (c *Client) CheckAlive(ctx context.Context) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, c.url("/healthz", nil), nil)
	if err != nil {
		return fmt.Errorf("--server %s: %w", c.Server, err)
	}
	res, err := c.send(req, c.Timeout)
	if err != nil {
		return err
	}
	return res.Body.Close()
}

// send adds TLS and the token to a request, and returns the reply if it begins in time.
func (c *Client) send(req *http.Request, replyTimeout time.Duration) (*http.Response, error) {
	config, errTLS := c.tlsConfig()
	token, errToken := c.tokenFor(req.URL.Host)
	if err := errors.Join(errTLS, errToken); err != nil {
		return nil, err
	}
	if token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	// Ignore proxies set in the environment: they are meant for the Internet, not for an admin port.
	t := &http.Transport{
		DialContext: c.dial, ResponseHeaderTimeout: replyTimeout, DisableKeepAlives: true,
		TLSClientConfig: config, TLSHandshakeTimeout: c.Timeout,
	}
	res, err := t.RoundTrip(req) // follows no redirect, which could take the token elsewhere
	if err != nil {
		return nil, c.connectionError(err, replyTimeout)
	}
	if config == nil && res.StatusCode == http.StatusBadRequest && !res.ProtoAtLeast(1, 1) { // the reply of net/http to plaintext
		_ = res.Body.Close()
		return nil, &StatusError{res.StatusCode, c.Server + " requires TLS: add --tls-dir DIR with an administrator's certificate, or --tls-ca FILE and a token"}
	}
	return res, nil
}

// dial connects within --timeout.
func (c *Client) dial(ctx context.Context, _, addr string) (net.Conn, error) {
	if c.Timeout == 0 {
		return tcpdial.Dial(ctx, addr)
	}
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	return tcpdial.Dial(ctx, addr)
}

// connectionError explains in one sentence why there was no reply, and what to do about it.
func (c *Client) connectionError(err error, replyTimeout time.Duration) error {
	var timeout net.Error
	var dns *net.DNSError
	var op *net.OpError
	var invalid x509.CertificateInvalidError
	switch {
	case errors.Is(err, context.Canceled):
		return errors.New("interrupted")
	case c.Member != "" && errors.As(err, &op) && op.Op == "dial":
		return fmt.Errorf("the admin port of %s, %s, cannot be reached from here (%v): also run this command where it can", c.Member, c.Server, op.Err)
	case errors.Is(err, syscall.ECONNREFUSED):
		return fmt.Errorf("nothing listens on %s: start leasecached, or give the admin address of a running one with --server HOST:ADMINPORT; `leasecached memcached` and `--admin none` have no admin port", c.Server)
	case certs.IsPlaintext(err):
		return fmt.Errorf("%s replied without TLS (%w): omit --tls-dir and --tls-ca and their variables, or start the node with --tls-dir", c.Server, err)
	case certs.IsRejection(err):
		return fmt.Errorf("%s rejected the TLS connection (%w): --server must be an admin port, and --tls-dir must have a certificate from the node's authority", c.Server, err)
	case errors.As(err, &invalid) && invalid.Reason == x509.Expired:
		return fmt.Errorf("cannot trust %s (%w): check the clocks, or renew the certificate of %.64q (`leasectl ca renew DIR`) and copy it to the node", c.Server, invalid, invalid.Cert.Subject.CommonName)
	case errors.As(err, new(*tls.CertificateVerificationError)):
		return fmt.Errorf("cannot trust %s (%w): use the cluster's ca.crt, and give --server a host that the node's certificate lists", c.Server, err)
	case errors.As(err, &dns) && dns.IsTimeout:
		return fmt.Errorf("cannot resolve the host of %s (%s): check the name servers, or wait longer with --timeout", c.Server, dns.Err)
	case errors.As(err, &dns):
		return fmt.Errorf("cannot resolve the host of %s (%s): check --server", c.Server, dns.Err)
	case errors.As(err, &op) && op.Op == "dial":
		return fmt.Errorf("%s cannot be reached (%v): check --server and the network", c.Server, op.Err)
	case errors.As(err, &timeout) && timeout.Timeout(), errors.Is(err, os.ErrDeadlineExceeded):
		return fmt.Errorf("%s accepted the connection but did not reply within %v: check the server's log, or wait longer with --timeout", c.Server, replyTimeout)
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF), errors.Is(err, syscall.ECONNRESET), strings.Contains(err.Error(), "malformed HTTP"):
		return fmt.Errorf("%s does not speak HTTP: --server must be the admin port of a leasecached (11212), not the port for clients (11211) or for other nodes (11213)", c.Server)
	default:
		return fmt.Errorf("no reply from %s: %w", c.Server, err)
	}
}

// Unconfirmed is the error for a reply that does not confirm a command. Scripts rely on the exit code, so it must not be 0 then.
func (c *Client) Unconfirmed(what string) error {
	return fmt.Errorf("%s did not confirm the %s: --server must be the admin port of a leasecached of this version", c.Server, what)
}

// ErrTooOld means that the node's release does not have the requested route.
var ErrTooOld = errors.New("too old for this command")

// TooOld returns an error that wraps ErrTooOld and names the node.
func (c *Client) TooOld() error {
	return fmt.Errorf("the leasecached at %s is %w: `leasectl status` shows its version", c.Server, ErrTooOld)
}
