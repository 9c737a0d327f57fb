package peer

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/leasecache/leasecache/internal/certs"
)

// probeLimit bounds the time to find out what listens on an address.
const probeLimit = time.Second

// noHello returns the error for an address that sent no hello. If the node is joining, or got
// another reply, it says which port that is.
func noHello(cfg *Config, addr string, joining bool, err error) error {
	if certs.IsRejection(err) {
		return fmt.Errorf("%s rejected this node's certificate: its log says why (%w)", addr, err)
	}
	is := "not the cluster port of a node"
	if joining || errors.Is(err, errForeign) {
		reply := probe(cfg, addr)
		if bytes.Contains(reply, []byte("TLS required")) {
			return fmt.Errorf("%s requires TLS: start this node with --tls-dir", addr)
		}
		if port := portOf(reply); port != "" {
			is, err = port+", "+is, errForeign
		}
	}
	if errors.Is(err, errForeign) {
		return fmt.Errorf("%s is %s: give the address of its --cluster", addr, is)
	}
	if op, ok := errors.AsType[*net.OpError](err); ok {
		err = op.Err // without the local port, which would make each error look new
	}
	return fmt.Errorf("no hello from %s: %w", addr, err)
}

// probe asks over a new connection what kind of port an address is. Ports for clients and for HTTP wait
// for the end of a line, so they may not have replied to the hello.
func probe(cfg *Config, addr string) []byte {
	ctx, cancel := context.WithTimeout(context.Background(), probeLimit)
	defer cancel()
	nc, err := cfg.dial(ctx, addr)
	if err != nil {
		return nil
	}
	defer nc.Close()
	var reply [64]byte
	_ = nc.SetDeadline(time.Now().Add(probeLimit)) // Read reports a closed connection
	_, _ = nc.Write([]byte("version\r\n\r\n"))
	n, _ := nc.Read(reply[:])
	return reply[:n]
}

// portOf tells from a reply to "version" what kind of port sent it, "" for an unknown one.
func portOf(reply []byte) string {
	for _, p := range []struct{ head, port string }{
		{"HTTP/", "an HTTP port, such as --admin"},
		{"VERSION ", "a port for clients, such as --listen"},
		{"CLIENT_ERROR ", "a port for clients, such as --listen"}, // it requires a login
		{"ERROR", "a port for clients, such as --listen"},         // it has too many connections
	} {
		if bytes.HasPrefix(reply, []byte(p.head)) {
			return p.port
		}
	}
	return ""
}
