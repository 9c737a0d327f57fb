package conn

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// Package client exports the first three, and describes them.
var (
	ErrInvalid = errors.New("leasecache: invalid argument")
	ErrTLS     = errors.New("TLS failed")
	ErrLogin   = errors.New("the server rejected the user name or password")
	ErrGarbage = errors.New("the server violated the protocol")

	errPlaintext = fmt.Errorf("%w: the server requires TLS: set Options.Dial with package clienttls", ErrTLS)
)

// tlsRequired begins the error text of a server that requires TLS.
const tlsRequired = "TLS required"

// Config has the fields of client.Options that concern connections.
type Config struct {
	Dial               func(ctx context.Context, addr string) (net.Conn, error)
	DialTimeout        time.Duration
	StallTimeout       time.Duration
	MaxValue           int
	Username, Password string
	Namespace          Namespace

	// NewError makes the error of a request without a reply. sent is false if no part of it has reached the server.
	NewError func(addr string, sent bool, cause error) error
}

// Factory makes the pools and calls of one client. Clients do not share their calls, because a channel belongs to the bubble of
// testing/synctest in which it was made, and cannot be used in another.
type Factory struct {
	Config
	Requests          atomic.Uint64 // numbers them
	Dials, DialErrors atomic.Uint64

	calls sync.Pool
}

// Init prepares a factory.
func (f *Factory) Init(cfg Config) {
	f.Config = cfg
	f.calls.New = func() any { return &Call{factory: f, ended: make(chan bool, 2)} }
}
