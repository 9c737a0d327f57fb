package command

import (
	"bytes"
	"context"
	"errors"
	"time"

	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/server/internal/forward"
	"github.com/leasecache/leasecache/server/internal/stats"
	"github.com/leasecache/leasecache/server/owner"
	"github.com/leasecache/leasecache/server/route"
	"github.com/leasecache/leasecache/shard"
)

// The commands that concern every shard: flush_all, lp, lt, and lc and la for a tag. Each is a forward.Operation, which the node that
// received the command executes in its own shards, and the other owners in theirs.

// onAllShards executes a request in every shard.
func (e *executor) onAllShards(req *protocol.Request, local forward.Operation) {
	if e.peerResult != nil {
		e.peerResult.covered = route.NewShards(e.node.Forwarder.Shards)
		// After an error, the node that forwarded the request sees which shards are missing.
		token, _ := local(&e.owner, e.at.Now, e.peerResult.covered.Add)
		e.peerResult.number = uint64(token)
		if req.Verb == protocol.VerbLP {
			e.node.passHold(&e.owner, &req.Echo)
			e.peerResult.number = uint64(req.Echo.HoldMillis)
		}
		e.count(req.Verb, stats.OK)
		return
	}
	if !req.Peek {
		recordForAll(&e.owner, e.at.Now, req)
	}
	all, err := e.node.Forwarder.BeginOnAllShards(&e.owner, req.Verb, e.at.Now, local)
	switch {
	case err == nil:
		e.count(req.Verb, stats.OK)
		e.out = e.node.appendDoneForAll(e.out, &e.owner, req, all)
		return
	case !e.forwards(err):
		e.fail(req, err)
		return
	}
	e.conn.SendToAll(all, req, e.rawRequest())
	node, kept := e.node, &protocol.Request{Verb: req.Verb, Echo: req.Echo.Clone(), NoReply: req.NoReply}
	e.inBackground(func(ctx context.Context, by *owner.Caller) []byte {
		err := all.Finish(ctx, by)
		if err == nil {
			node.Stats.Add(kept.Verb, stats.OK)
			return node.appendDoneForAll(nil, by, kept, all)
		}
		node.Stats.Add(kept.Verb, stats.Unavailable)
		node.Forwarder.CountRejection(err)
		if kept.NoReply {
			return nil
		}
		return appendFailure(nil, err)
	})
}

func (n *Node) appendDoneForAll(dst []byte, by *owner.Caller, req *protocol.Request, all *forward.AllShards) []byte {
	req.Echo.HoldMillis = all.HoldMillis
	n.passHold(by, &req.Echo)
	switch {
	case req.Verb == protocol.VerbLT:
		return protocol.AppendInvalidated(dst, &req.Echo, uint64(all.Token))
	case req.Verb != protocol.VerbFlushAll:
		return protocol.AppendDone(dst, &req.Echo)
	case req.NoReply:
		return dst
	}
	return append(dst, protocol.LineOK...)
}

// recordForAll records a request for all shards. Only the node that received it does so, whatever its result.
func recordForAll(by *owner.Caller, now int64, req *protocol.Request) {
	switch req.Verb {
	case protocol.VerbFlushAll:
		by.RecordForAll(now, lease.EventFlushed, nil)
	case protocol.VerbLP:
		by.RecordForAll(now, lease.EventFlushed, req.Key)
	case protocol.VerbLT:
		by.RecordForAll(now, lease.EventTagInvalidated, req.Key)
	case protocol.VerbLW:
		by.RecordForAll(now, lease.EventTagIntent, req.Key)
	default:
		by.RecordForAll(now, lease.EventTagIntentEnded, req.Key)
	}
}

// invalidateGroup executes lt or lp.
func (e *executor) invalidateGroup(req *protocol.Request) {
	switch {
	case req.Peek:
		e.onAllShards(req, probing)
	case req.Verb == protocol.VerbLT:
		e.onAllShards(req, invalidatingTag(bytes.Clone(req.Key)))
	default:
		e.onAllShards(req, e.node.flushingPrefix(string(req.Key), req.OnlyRows))
	}
}

func probing(by *owner.Caller, now int64, done func(shard.ID)) (lease.Token, error) {
	return 0, by.Probe(now, done)
}

func (e *executor) flushAll(req *protocol.Request) {
	if e.denied(req, e.node.Denied.Flush, "CLIENT_ERROR flush_all not allowed") {
		return
	}
	at := e.at.Now
	if req.Exptime > 0 {
		at = e.at.Expiry(req.Exptime)
	}
	e.onAllShards(req, e.node.flushing(at))
}

// flushing executes flush_all on this node, at the given time, or now if that has passed.
func (n *Node) flushing(at int64) forward.Operation {
	return func(by *owner.Caller, now int64, done func(shard.ID)) (lease.Token, error) {
		err := by.Flush(now, max(at, now), done)
		if err == nil || errors.Is(err, owner.ErrPartial) {
			n.Stats.Flushes.Add(1)
			n.flushedAt.Store(max(at, now))
			n.logFlush(now, at)
		}
		return 0, err
	}
}

// logFlush logs a flush for the given time, at most once a minute, because clients may flush in a
// loop.
func (n *Node) logFlush(now, at int64) {
	if omitted, ok := n.flushLog.Allow(time.Unix(0, now)); ok {
		n.Log.Info("flushing all values of this node: a client sent flush_all, or an operator leasectl flush", "in", time.Duration(max(0, at-now)), omitted)
	}
}

// flushingPrefix returns the operation that flushes a prefix. It derives the root of the flush from the grants of all users, so an
// owner need not know who has sent it.
func (n *Node) flushingPrefix(prefix string, onlyRows bool) forward.Operation {
	root := n.Users.Table().NarrowestGrant(prefix)
	return func(by *owner.Caller, now int64, done func(shard.ID)) (lease.Token, error) {
		by.OnlyRows = onlyRows
		return 0, by.FlushPrefix(now, prefix, len(root), done)
	}
}

// invalidatingTag executes lt on this node. Values with tags have no near copies.
func invalidatingTag(tag []byte) forward.Operation {
	return func(by *owner.Caller, now int64, done func(shard.ID)) (lease.Token, error) {
		return by.BumpTag(now, tag, done)
	}
}
