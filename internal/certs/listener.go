package certs

import (
	"context"
	"crypto/tls"
	"net"
	"time"
)

// firstByteTimeout limits how long a connection may leave open whether it uses TLS.
const firstByteTimeout = 5 * time.Second

// Listener adds TLS to a listener of net/http; c is from Store.Server, or nil for none. With plaintext,
// clients may also connect without TLS.
func Listener(ln net.Listener, c *tls.Config, plaintext bool) net.Listener {
	if c == nil {
		return ln
	}
	c = paced(c)
	if !plaintext {
		return tls.NewListener(ln, c)
	}
	l := &mixedListener{Listener: ln, config: c, conns: make(chan net.Conn), errs: make(chan error)}
	l.ctx, l.cancel = context.WithCancel(context.Background())
	go l.run()
	return l
}

// mixedListener waits for each first byte in a goroutine, so that a silent client delays no other.
type mixedListener struct {
	net.Listener
	config *tls.Config
	conns  chan net.Conn
	errs   chan error
	ctx    context.Context // ends with Close
	cancel context.CancelFunc
}

func (l *mixedListener) run() {
	for {
		nc, err := l.Listener.Accept()
		if err == nil {
			go l.deliver(nc)
			continue
		}
		select {
		case l.errs <- err: // the caller of Accept decides when to retry
		case <-l.ctx.Done():
			return
		}
	}
}

func (l *mixedListener) deliver(raw net.Conn) {
	ctx, cancel := context.WithTimeout(l.ctx, firstByteTimeout)
	defer cancel()
	keep := context.AfterFunc(ctx, func() { _ = raw.Close() })
	nc, isTLS, err := sniff(raw)
	if err != nil || !keep() {
		return
	}
	if isTLS {
		nc = tls.Server(nc, l.config)
	}
	select {
	case l.conns <- nc:
	case <-l.ctx.Done():
		_ = raw.Close()
	}
}

func (l *mixedListener) Accept() (net.Conn, error) {
	select {
	case nc := <-l.conns:
		return nc, nil
	case err := <-l.errs:
		return nil, err
	case <-l.ctx.Done():
		return nil, net.ErrClosed
	}
}

func (l *mixedListener) Close() error {
	l.cancel()
	return l.Listener.Close()
}
