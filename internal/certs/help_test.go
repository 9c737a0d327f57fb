package certs

import (
	"context"
	"io"
	"log/slog"
	"net"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

var (
	noLog = slog.New(slog.DiscardHandler)
	n1    = Subject{Role: RoleNode, Name: "n1"}
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func authority(t *testing.T) *Authority { return must(NewAuthority(t.TempDir())) }

func issue(t *testing.T, a *Authority, s Subject) Files {
	dir := t.TempDir()
	must(a.Issue(dir, s, time.Hour))
	return InDir(dir)
}

func node(t *testing.T, a *Authority) *Nodes {
	return &Nodes{Store: must(Open(issue(t, a, n1), noLog))}
}

func put(t *testing.T, path string, data []byte) { require.NoError(t, os.WriteFile(path, data, 0o600)) }

// serve accepts connections as the cluster port does, and greets those that pass.
func serve(t *testing.T, accept func(net.Conn) (net.Conn, error)) (addr string, results <-chan error) {
	ln := must(net.Listen("tcp", "127.0.0.1:0"))
	t.Cleanup(func() { _ = ln.Close() })
	errs := make(chan error, 16)
	go func() {
		for raw, err := ln.Accept(); err == nil; raw, err = ln.Accept() {
			nc, err := accept(raw)
			if errs <- err; err == nil {
				_, _ = io.WriteString(nc, "welcome")
			}
			_, _ = io.Copy(io.Discard, raw)
			_ = raw.Close()
		}
	}()
	return ln.Addr().String(), errs
}

func dialTCP(ctx context.Context, addr string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, "tcp", addr)
}

// connect returns the errors of both sides.
func connect(t *testing.T, from, to *Nodes) (dialer, listener error) {
	addr, results := serve(t, to.Accept)
	nc, err := from.Dial(t.Context(), addr, dialTCP)
	if err == nil {
		defer nc.Close()
		_, err = nc.Read(make([]byte, 1))
	}
	return err, <-results
}
