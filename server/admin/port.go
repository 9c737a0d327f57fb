package admin

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/leasecache/leasecache/internal/access"
	"github.com/leasecache/leasecache/internal/certs"
)

// Port describes an HTTP port of a node.
type Port struct {
	Addr      string      // host:port, where port 0 picks a free one; "" opens none
	TLS       *tls.Config // nil is none
	Plaintext bool        // with TLS: plain HTTP is served, too
}

// Limits of each port. They keep clients without a login from taking the node's files and memory.
const (
	maxConns           = 256
	maxConnsPerAddress = 64
	maxHeaderBytes     = 64 << 10
)

// openPort is a Port that listens. nil is none.
type openPort struct {
	ln   net.Listener
	http *http.Server
}

func (p Port) open(h http.Handler, log *slog.Logger) (*openPort, error) {
	if p.Addr == "" {
		return nil, nil
	}
	ln, err := net.Listen("tcp", p.Addr)
	if err != nil {
		return nil, err
	}
	ln = limited(ln)
	if p.TLS != nil {
		ln = certs.Listener(ln, p.TLS, p.Plaintext)
	}
	return &openPort{ln, &http.Server{
		Handler: crashOnPanic(h),
		// An incomplete request must not keep a connection open forever.
		ReadHeaderTimeout: 5 * time.Second,
		ReadTimeout:       30 * time.Second,
		WriteTimeout:      60 * time.Second,
		IdleTimeout:       2 * time.Minute,
		MaxHeaderBytes:    maxHeaderBytes,
		ErrorLog:          slog.NewLogLogger(log.Handler(), slog.LevelDebug),
	}}, nil
}

func (p *openPort) addr() net.Addr {
	if p == nil {
		return nil
	}
	return p.ln.Addr()
}

func (p *openPort) serve() error {
	if p == nil {
		return nil
	}
	if err := p.http.Serve(p.ln); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

// stop closes the port when the requests in progress are done, or when ctx ends.
func (p *openPort) stop(ctx context.Context) error {
	if p == nil {
		return nil
	}
	defer p.ln.Close() // if it was never served
	err := p.http.Shutdown(ctx)
	if err != nil && ctx.Err() != nil {
		return p.http.Close()
	}
	return err
}

// limitedListener closes the connections beyond the limits. Those from loopback have no limit, so that an operator on the
// machine gets through a flood. Health checks get through, too, or Kubernetes would restart the node: see access.Crowd.
type limitedListener struct {
	net.Listener
	crowd access.Crowd
}

func limited(ln net.Listener) *limitedListener {
	return &limitedListener{ln, access.Crowd{Max: maxConns, MaxPerAddress: maxConnsPerAddress}}
}

func (l *limitedListener) Accept() (net.Conn, error) {
	for {
		nc, err := l.Listener.Accept()
		if err != nil || access.Source(nc.RemoteAddr().String()).IsLoopback() {
			return nc, err
		}
		excess := l.crowd.Add(nc)
		if excess != nil {
			_ = excess.Close() // the client gets no reply either way
		}
		if excess != nc {
			return countedConn{nc, &l.crowd}, nil
		}
	}
}

type countedConn struct {
	net.Conn
	crowd *access.Crowd
}

func (c countedConn) Close() error {
	c.crowd.Remove(c.Conn)
	return c.Conn.Close()
}
