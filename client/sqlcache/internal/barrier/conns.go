package barrier

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/client/sqlcache/internal/track"
)

// conns finds a connection for a barrier, which is usually the connector's own one. But the pool or the role may have
// none left, and then a waiting writer lends its connection. That is only a fallback, because the driver closes a
// connection whose query is cancelled.
type conns struct {
	ctx     context.Context
	pool    track.Pool
	timeout time.Duration // for the pool
	jobs    chan job      // for writers
	turn    chan struct{} // of capacity 1, for use

	starved    atomic.Bool // it waits for a writer
	connecting atomic.Bool // also during the pause after a failure
}

// job is work for a connection.
type job struct {
	work func(context.Context, track.Conn) error
	done chan error
}

const (
	connectTimeout = 10 * time.Second
	connectPause   = time.Second
)

func (j job) run(ctx context.Context, conn track.Conn) {
	err := errors.New("the driver has panicked")
	defer func() { j.done <- err }()
	err = j.work(ctx, conn)
}

// use calls work with a connection. It closes its own connection after a failure.
func (c *conns) use(ctx context.Context, work func(context.Context, track.Conn) error) error {
	c.turn <- struct{}{}
	defer func() { <-c.turn }()
	opened := make(chan track.Conn)
	over := make(chan struct{})
	defer close(over)
	defer c.starved.Store(false)
	j := job{work, make(chan error, 1)}
	for {
		writers := c.jobs
		pause := minPause
		if !c.connecting.Swap(true) {
			go c.connect(opened, over)
			writers = nil
			pause = c.timeout
		} else {
			c.starved.Store(true)
		}
		select {
		case conn := <-opened:
			if conn == nil {
				continue
			}
			defer conn.Release()
			err := work(ctx, conn)
			if err != nil && err != errOnReplica {
				conn.Discard()
			}
			return err
		case writers <- j:
			return <-j.done
		case <-time.After(pause):
		case <-ctx.Done():
			return fmt.Errorf("the database has no connection left: %w", ctx.Err())
		}
	}
}

// connect sends a connection, or nil after a failure. It outlives use, so that a slow login succeeds in the end.
func (c *conns) connect(opened chan<- track.Conn, over <-chan struct{}) {
	conn := c.take()
	if conn == nil {
		time.AfterFunc(connectPause, func() { c.connecting.Store(false) })
	} else {
		c.connecting.Store(false)
	}
	select {
	case opened <- conn:
	case <-over:
		if conn != nil {
			conn.Release()
		}
	}
}

func (c *conns) take() track.Conn {
	defer func() { _ = recover() }() // in a hook of the program's driver, which its own statements will meet too
	ctx, cancel := context.WithTimeout(c.ctx, connectTimeout)
	defer cancel()
	conn, err := c.pool(ctx)
	if err != nil {
		return nil
	}
	return conn
}
