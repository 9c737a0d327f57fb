package barrier

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/leasecache/leasecache/client/sqlcache/internal/track"
)

var (
	errOtherServer = errors.New("the barrier has reached another server than the write, as after a failover")
	errOnReplica   = errors.New("a replica has no writes")
)

// send sends a barrier, and waits for the follower.
func (q *Queue) send(b *Barrier) (err error) {
	defer func() {
		if p := recover(); p != nil { // in a hook of the program's driver
			err = fmt.Errorf("panic: %v", p)
		}
	}()
	ctx, cancel := context.WithTimeout(q.ctx, cmp.Or(2*q.follower.LongestLag(), time.Minute))
	defer cancel()
	var sendErr error
	sender := func(ctx context.Context, m *track.Message) error {
		sendErr = q.conns.use(ctx, func(ctx context.Context, conn track.Conn) error {
			q.hooks.Payback.Statement()
			start := time.Now()
			defer func() { q.databaseTime.Add(int64(time.Since(start))) }()
			return sendTo(ctx, conn, m, b.scope.Server)
		})
		if sendErr == nil {
			q.makeWay(b)
		}
		return sendErr
	}
	err = q.follower.Barrier(ctx, b.scope.Catalog, sender)
	if sendErr != nil && sendErr != errOnReplica {
		// That connection is closed now. The barrier starts again, because a reply to its first message must not count.
		err = q.follower.Barrier(ctx, b.scope.Catalog, sender)
	}
	if errors.Is(err, errOnReplica) {
		return nil
	}
	return err
}

func sendTo(ctx context.Context, conn track.Conn, m *track.Message, server string) error {
	err := m.Send(ctx, conn)
	switch {
	case err != nil:
		return err
	case server != "" && m.Server != server:
		return errOtherServer
	case m.OnReplica:
		return errOnReplica
	}
	return nil
}

// TakeDatabaseTime returns how long the messages of barriers have taken since its last call.
func (q *Queue) TakeDatabaseTime() time.Duration {
	if q.databaseTime.Load() == 0 { // most hits get here, and should not write
		return 0
	}
	return time.Duration(q.databaseTime.Swap(0))
}

// Misdirected counts the barriers that could not reach the server of their writes.
func (q *Queue) Misdirected() uint64 { return q.misdirected.Load() }
