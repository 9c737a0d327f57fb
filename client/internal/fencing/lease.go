package fencing

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/leasecache/leasecache/client/internal/conn"
	"github.com/leasecache/leasecache/client/internal/routing"
	"github.com/leasecache/leasecache/protocol"
)

// Lease is a lease that may be in doubt.
type Lease struct {
	On       *conn.Conn // has granted it
	Key      string
	Token    uint64
	Deadline time.Time
}

// Raise raises the fence for a lease, and returns nil when that is committed. It gives up at the lease's deadline.
func (f *Fences) Raise(ctx context.Context, lease Lease) error {
	limit := time.Until(lease.Deadline)
	err := f.raiseWithin(ctx, lease, limit, limit)
	if err == errNotYet {
		return fmt.Errorf("leasecache: %w: %w", err, context.DeadlineExceeded)
	}
	return err
}

// RaiseForRead reports whether it has raised the fence. It leaves half of the reader's time for a load without a fill. Inside a
// write function it does not try, because the fence may wait for that write's own transaction.
func (f *Fences) RaiseForRead(ctx context.Context, lease Lease) bool {
	limit := time.Until(lease.Deadline)
	if end, ok := ctx.Deadline(); ok {
		limit = min(limit, time.Until(end)/2)
	}
	return !f.config.IsWriting(ctx) && f.raiseWithin(ctx, lease, limit, f.config.RequestTimeout/4) == nil
}

func (f *Fences) raiseWithin(ctx context.Context, lease Lease, limit, maxQueued time.Duration) error {
	switch {
	case f.config.Fencer == nil:
		return errors.New("leasecache: the lease is in doubt, and Options.Fencer is not set")
	case lease.On == nil:
		return errors.New("leasecache: the lease was not granted to this client")
	}
	cluster, err := f.config.Router.ClusterOf(ctx, lease.On) // that of the process which has granted the lease
	if err != nil {
		return err
	}
	wanted := need{cluster: *cluster, on: lease.On, key: lease.Key, token: lease.Token, length: time.Until(lease.Deadline)}
	_, err = f.raise(ctx, wanted, limit, maxQueued)
	return err
}

// EndDoubt raises the fence of a key's shard, if this client can. A follower cannot, so it could never fill its announcement
// there.
func (f *Fences) EndDoubt(ctx context.Context, key string) bool {
	if f.config.Fencer == nil {
		return false
	}
	rep, lease, err := f.read(ctx, key, f.config.Lease)
	if err != nil || rep.Code != protocol.CodeLE {
		return false
	}
	defer f.release(ctx, lease)
	return !rep.Doubt || f.RaiseForRead(ctx, lease) && f.send(ctx, routing.WriteLane, routing.FenceReport(key, lease.Token))
}

// read returns a value, or a lease if the reply is LE.
func (f *Fences) read(ctx context.Context, key string, length time.Duration) (conn.Reply, Lease, error) {
	return f.readInstead(ctx, key, length, 0)
}

// readInstead is read, but first drops the value if it has the checksum unusable.
func (f *Fences) readInstead(ctx context.Context, key string, length time.Duration, unusable uint64) (conn.Reply, Lease, error) {
	r := &protocol.Request{Verb: protocol.VerbLG, Key: []byte(key), LeaseFor: length, CanFence: true, Unusable: unusable, Echo: wantsValue}
	sent := time.Now()
	rep, on, err := f.config.Router.Do(ctx, routing.ReadLane, r, f.config.RequestTimeout, f.config.LateLease)
	return rep, Lease{On: on, Key: key, Token: rep.Token, Deadline: sent.Add(rep.Length)}, err
}

var wantsValue = protocol.Echo{Flags: []byte("vO")}

// release gives a lease back. It leaves a lease alone whose time is over, because a node would take its token for an intent's.
func (f *Fences) release(ctx context.Context, lease Lease) {
	request := routing.LeaseRelease(lease.Key, lease.Token)
	if time.Now().Before(lease.Deadline) && !f.send(ctx, routing.ReadLane, request) && ctx.Err() != nil {
		f.config.Router.Post(request)
	}
}

// send reports whether a request was acknowledged.
func (f *Fences) send(ctx context.Context, via routing.Lane, r *protocol.Request) bool {
	rep, _, err := f.config.Router.Do(ctx, via, r, f.config.RequestTimeout, nil)
	return err == nil && rep.Code == protocol.CodeHD
}
