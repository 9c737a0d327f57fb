package connector

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/client/sqlcache/internal/track"
)

// courier finds a connection for a barrier. That is the connector's own one. But the pool or the role may have none left, and then a waiting
// writer lends its connection. That is only a fallback, because the driver closes a connection whose query is cancelled.
type courier struct {
	ctx      context.Context
	pool     track.Pool
	patience time.Duration // for the pool
	errands  chan errand   // for writers

	starved    atomic.Bool // it waits for a writer
	connecting atomic.Bool // also during the pause after a failure
}

// errand is work for a connection.
type errand struct {
	work func(context.Context, track.Conn) error
	done chan error
}

const connectTimeout, connectPause = 10 * time.Second, time.Second

func (e errand) run(ctx context.Context, conn track.Conn) {
	err := errors.New("the driver has panicked")
	defer func() { e.done <- err }()
	err = e.work(ctx, conn)
}

// deliver calls work with a connection. It closes its own connection after a failure. One goroutine at a time calls it.
func (c *courier) deliver(ctx context.Context, work func(context.Context, track.Conn) error) error {
	conns, over := make(chan track.Conn), make(chan struct{})
	defer close(over)
	defer c.starved.Store(false)
	e := errand{work, make(chan error, 1)}
	for {
		writers, pause := c.errands, minPause
		if !c.connecting.Swap(true) {
			go c.connect(conns, over)
			writers, pause = nil, c.patience
		} else {
			c.starved.Store(true)
		}
		select {
		case conn := <-conns:
			if conn == nil {
				continue
			}
			defer conn.Release()
			err := work(ctx, conn)
			if err != nil && err != errOnReplica {
				conn.Discard()
			}
			return err
		case writers <- e:
			return <-e.done
		case <-time.After(pause):
		case <-ctx.Done():
			return fmt.Errorf("the database has no connection left: %w", ctx.Err())
		}
	}
}

// connect sends a connection, or nil after a failure. It outlives deliver, so that a slow login succeeds in the end.
func (c *courier) connect(conns chan<- track.Conn, over <-chan struct{}) {
	conn := c.take()
	if conn == nil {
		time.AfterFunc(connectPause, func() { c.connecting.Store(false) })
	} else {
		c.connecting.Store(false)
	}
	select {
	case conns <- conn:
	case <-over:
		if conn != nil {
			conn.Release()
		}
	}
}

func (c *courier) take() track.Conn {
	defer func() { _ = recover() }() // in a hook of the program's driver, which its own statements will meet too
	ctx, cancel := context.WithTimeout(c.ctx, connectTimeout)
	defer cancel()
	conn, err := c.pool(ctx)
	if err != nil {
		return nil
	}
	return conn
}
