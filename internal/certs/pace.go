package certs

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"runtime"
	"time"

	"github.com/leasecache/leasecache/internal/access"
)

const (
	handshakeEvery = 2 * time.Millisecond
	maxWaiting     = 256
)

var errTooManyHandshakes = errors.New("too many TLS handshakes are waiting")

// pace limits how fast the handshakes of a port begin. Anybody who reaches the port can start them, and would otherwise
// take all processors from the requests. The client port has a limit of its own, which allows more on a large machine.
type pace struct {
	turns   access.Turns
	waiting access.Crowd
}

func newPace() *pace { return &pace{waiting: access.Crowd{Max: maxWaiting, MaxPerAddress: maxWaiting}} }

// waiter is a connection whose Close ends only its wait for a turn.
type waiter struct {
	net.Conn
	cancel context.CancelFunc
}

func (w *waiter) Close() error { w.cancel(); return nil }

// await returns when the handshake of a connection may begin to compute.
func (p *pace) await(nc net.Conn) error {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	w := &waiter{nc, cancel}
	defer p.waiting.Remove(w)
	if excess := p.waiting.Add(w); excess != nil {
		_ = excess.Close() // it cannot fail
	}
	done, ok := p.turns.Await(ctx, access.Source(nc.RemoteAddr().String()))
	if !ok {
		return errTooManyHandshakes
	}
	time.AfterFunc(handshakeEvery, done)
	runtime.Gosched() // it wakes another thread for Go's poller, in which a node's quiet event loops wait
	return nil
}

// paced returns the result of Store.Server with a pace.
func paced(c *tls.Config) *tls.Config {
	p, limited := newPace(), c.Clone()
	limited.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		if err := p.await(hello.Conn); err != nil {
			return nil, err
		}
		return c.GetConfigForClient(hello)
	}
	return limited
}
