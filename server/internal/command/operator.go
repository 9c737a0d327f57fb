package command

import (
	"cmp"
	"context"

	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/server/internal/forward"
	"github.com/leasecache/leasecache/server/owner"
)

// The commands of operators, who have no connection. Each returns when all owners that it concerns have done it.

// Invalidate is the command ld.
func (n *Node) Invalidate(ctx context.Context, from forward.Origin, key []byte) (lease.Token, error) {
	return n.asCaller(from, func(by *owner.Caller) (lease.Token, error) { return n.Forwarder.Invalidate(ctx, by, key) })
}

// InvalidateTag is the command lt.
func (n *Node) InvalidateTag(ctx context.Context, from forward.Origin, tag []byte) (lease.Token, error) {
	return n.runOnAllShards(ctx, from, &protocol.Request{Verb: protocol.VerbLT, Key: tag}, invalidatingTag(tag))
}

// Flush is the command flush_all.
func (n *Node) Flush(ctx context.Context, from forward.Origin) error {
	_, err := n.runOnAllShards(ctx, from, &protocol.Request{Verb: protocol.VerbFlushAll}, n.flushing(0))
	return err
}

// FlushPrefix is the command lp.
func (n *Node) FlushPrefix(ctx context.Context, from forward.Origin, prefix string) error {
	req := &protocol.Request{Verb: protocol.VerbLP, Key: []byte(prefix)}
	_, err := n.runOnAllShards(ctx, from, req, n.flushingPrefix(prefix, false))
	return err
}

// runOnAllShards executes a request in every shard. An error wraps owner.ErrPartial if some shards may have done it.
func (n *Node) runOnAllShards(ctx context.Context, from forward.Origin, req *protocol.Request, local forward.Operation) (lease.Token, error) {
	if _, err := protocol.AppendRequest(nil, req); err != nil { // before its event, which has room only for a valid name
		return 0, err
	}
	return n.asCaller(from, func(by *owner.Caller) (lease.Token, error) {
		recordForAll(by, n.Clock.Now(), req)
		return n.Forwarder.OnAllShards(ctx, by, req, local, nil)
	})
}

// asCaller executes a command of an operator, and returns when the near copies that it concerns are over.
func (n *Node) asCaller(from forward.Origin, command func(by *owner.Caller) (lease.Token, error)) (lease.Token, error) {
	by := &owner.Caller{Owner: n.Owner, By: forward.EncodeOrigin(from)}
	token, err := command(by)
	_, unconfirmed := n.awaitHold(by, nil)
	return token, cmp.Or(err, unconfirmed)
}
