package adminclient

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/url"
	"os"
	"strings"
	"unicode"

	"github.com/spf13/pflag"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/clienttls"
	"github.com/leasecache/leasecache/internal/certs"
	"github.com/leasecache/leasecache/internal/tcpdial"
	"github.com/leasecache/leasecache/internal/textfile"
)

const (
	tlsDirVariable = "LEASECTL_TLS_DIR"
	tlsCAVariable  = "LEASECTL_TLS_CA"
	tokenVariable  = "LEASECTL_TOKEN"
)

// credentials are the global flags for TLS and login. Their files are read for each request, so that
// commands that run for months get renewed ones, and commands without a server need none.
type credentials struct {
	tlsDir, tlsCA string
	tokenFile     string
	insecure      bool
}

// AddFlags registers --tls-dir, --tls-ca, --token-file and --insecure.
func (c *Client) AddFlags(f *pflag.FlagSet) {
	f.StringVar(&c.tlsDir, "tls-dir", os.Getenv(tlsDirVariable), "use TLS with the ca.crt in `DIR`, and log in with its tls.crt and tls.key; or set "+tlsDirVariable)
	f.StringVar(&c.tlsCA, "tls-ca", os.Getenv(tlsCAVariable), "use TLS, and trust the authorities in `FILE`; or set "+tlsCAVariable)
	f.StringVar(&c.tokenFile, "token-file", "", "log in with the token USER:SECRET in `FILE`; or set "+tokenVariable+" to the token")
	f.BoolVar(&c.insecure, "insecure", false, "send the token to other machines even without TLS")
}

func (c *credentials) usesTLS() bool { return c.tlsDir != "" || c.tlsCA != "" }

// tlsConfig returns the TLS configuration of the global flags. It returns nil without TLS.
func (c *credentials) tlsConfig() (*tls.Config, error) {
	if !c.usesTLS() {
		return nil, nil
	}
	var files certs.Files
	if c.tlsDir != "" {
		files = certs.InClientDir(c.tlsDir)
	}
	files.CA = cmp.Or(c.tlsCA, files.CA)
	config, err := files.Client()
	if err != nil {
		return nil, fmt.Errorf("cannot use TLS: %w", err)
	}
	return config, nil
}

// tokenFor returns the token to send to an address; "" for none.
func (c *credentials) tokenFor(addr string) (string, error) {
	token, source := os.Getenv(tokenVariable), tokenVariable
	if c.tokenFile != "" {
		text, err := os.ReadFile(c.tokenFile)
		if err != nil {
			return "", fmt.Errorf("--token-file: %w", err)
		}
		token, source = textfile.Decode(text), c.tokenFile
	} else if token == "" {
		return "", nil
	}
	token = strings.TrimSpace(token)
	if strings.Index(token, ":") < 1 || strings.ContainsFunc(token, unicode.IsControl) || textfile.IsGarbled(token) {
		if c.tokenFile != "" {
			return "", fmt.Errorf("%s must have one line USER:SECRET; %s", source, textfile.Hint)
		}
		return "", fmt.Errorf("%s must have one line USER:SECRET", source)
	}
	host, _, _ := net.SplitHostPort(addr)
	if !c.usesTLS() && !c.insecure && host != "localhost" && !net.ParseIP(host).IsLoopback() {
		return "", fmt.Errorf("the token would be sent to %s without encryption: add --tls-ca FILE, or --insecure if you trust the network", addr)
	}
	return token, nil
}

// url returns the URL of a route of the admin port, for send.
func (c *Client) url(path string, query url.Values) string {
	u := url.URL{Scheme: "http", Host: c.Server, Path: path, RawQuery: query.Encode()}
	if c.usesTLS() {
		u.Scheme = "https"
	}
	return u.String()
}

// ClientOptions returns the options for a client port, with the TLS and the token of the global flags.
func (c *Client) ClientOptions(addr string) (client.Options, error) {
	config, errTLS := c.tlsConfig()
	token, errToken := c.tokenFor(addr)
	opts := client.Options{Addr: addr, DialTimeout: c.Timeout, Logger: slog.New(slog.DiscardHandler)} // each command reports its own errors
	opts.Username, opts.Password, _ = strings.Cut(token, ":")
	if config != nil {
		opts.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
			renewed, err := c.tlsConfig()
			if err != nil {
				return nil, err
			}
			return clienttls.FromConfig(renewed)(ctx, addr)
		}
	} else {
		opts.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
			if _, err := c.tokenFor(addr); err != nil { // the client also logs in at the other nodes of the map
				return nil, err
			}
			return tcpdial.Dial(ctx, addr)
		}
	}
	return opts, errors.Join(errTLS, errToken)
}
