package transport

import (
	"errors"
	"io"
	"log/slog"
	"net"
	"time"
)

// acceptPause is the pause after an error.
const acceptPause = 100 * time.Millisecond

// acceptAll accepts connections until the listener is closed.
func (t *Transport) acceptAll(ln net.Listener) {
	for {
		if err := t.accept(ln); err != nil {
			if t.ctx.Err() != nil || errors.Is(err, net.ErrClosed) {
				return
			}
			// For example, the process is out of descriptors. Open connections continue, and
			// new ones wait.
			t.acceptFailed(err)
			select {
			case <-t.ctx.Done():
				return
			case <-time.After(acceptPause):
			}
		}
	}
}

// acceptFailed logs an error, which the next attempts may repeat many times a second.
func (t *Transport) acceptFailed(err error) {
	t.logs[logAccept].Log(t.Logger, t.host.Now(), nil, slog.LevelError, "cannot accept a connection; retrying", "error", err)
}

// accept waits for a connection and serves it with a goroutine of its own.
func (t *Transport) accept(ln net.Listener) error {
	nc, err := ln.Accept()
	if err != nil {
		return err
	}
	var c interface {
		conn
		serve()
	}
	if t.secures(ln) {
		c = newHandshake(t, nc)
	} else {
		c = newGoroutineConn(t, nc)
	}
	if why, ok := t.admit(c); !ok {
		if why != "" {
			_ = nc.SetWriteDeadline(time.Now().Add(time.Second))
			_, _ = io.WriteString(nc, why)
		}
		_ = nc.Close()
		return nil
	}
	if handler := c.common().handler; handler != nil {
		handler.Opened()
	}
	go c.serve()
	return nil
}
