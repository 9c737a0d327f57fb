package server

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/server/owner"
	"github.com/leasecache/leasecache/server/proof"
	"github.com/leasecache/leasecache/server/route"
	"github.com/leasecache/leasecache/shard"
)

// What the admin port can do. The owners of the keys do it, wherever they are.

// OwnerOf returns the shard of a key and the node that owns it, or "" if it has no owner.
func (s *Server) OwnerOf(key []byte) (shard.ID, string) {
	hash := shard.Hash(key)
	at, known := s.routes.RouteHash(hash)
	if !known {
		return shard.OfHash(hash, s.cfg.Keeper.Shards()), s.cfg.Keeper.Node()
	}
	return at.Shard, at.Node.ID
}

// Invalidate is the command ld. It returns when the owner of the key has done it.
func (s *Server) Invalidate(ctx context.Context, key []byte) (lease.Token, error) {
	return s.asCaller(ctx, func(by *owner.Caller) (lease.Token, error) { return s.invalidate(ctx, by, key) })
}

// invalidate executes ld wherever the key is. It is safe to do it twice.
func (s *Server) invalidate(ctx context.Context, by *owner.Caller, key []byte) (lease.Token, error) {
	raw, err := protocol.AppendRequest(nil, &protocol.Request{Verb: protocol.VerbLD, Key: key})
	if err != nil {
		return 0, err
	}
	hash, deadline := shard.Hash(key), time.Now().Add(s.cfg.forwardTimeout)
	for retries := (route.Retry{Persistent: true}); ; {
		token, err := by.Invalidate(s.session.Read().Now, hash, key, 0)
		if !errors.Is(err, owner.ErrNotOwner) || s.cfg.Peers == nil {
			return token, err
		}
		at, _ := s.routes.RouteHash(hash)
		cause := errNoOwner
		switch node := at.Node.ID; {
		case at.Local:
			cause = err
		case node != "":
			var origin, reply []byte
			if s.peer(node).knowsOrigins() {
				origin = originHead(by.By)
			}
			if reply, cause = s.ask(node, 0, deadline, origin, raw).await(ctx).done(); cause != nil {
				err = fmt.Errorf("%s: %w", node, cause)
			} else if token, err = replyToken(reply); err == nil {
				return token, nil
			}
		}
		if !pause(ctx, &retries, deadline, s.ownerLost(cause)) {
			return 0, fmt.Errorf("shard %d: %w", at.Shard, err)
		}
	}
}

// replyToken returns the token of "HD L<token>". Any other reply is an error.
func replyToken(reply []byte) (lease.Token, error) {
	line := strings.TrimSpace(string(reply))
	text, ok := strings.CutPrefix(line, "HD L")
	if !ok {
		return 0, errors.New(strings.TrimPrefix(line, "SERVER_ERROR "))
	}
	token, err := strconv.ParseUint(text, 10, 63)
	return lease.Token(token), err
}

// InvalidateTag is the command lt. It returns when all owners have done it.
func (s *Server) InvalidateTag(ctx context.Context, tag []byte) (lease.Token, error) {
	return s.runOnAllShards(ctx, &protocol.Request{Verb: protocol.VerbLT, Key: tag}, invalidatingTag(tag))
}

// Flush is the command flush_all. It returns when all owners have done it.
func (s *Server) Flush(ctx context.Context) error {
	_, err := s.runOnAllShards(ctx, &protocol.Request{Verb: protocol.VerbFlushAll}, s.flushing(0))
	return err
}

// FlushPrefix is the command lp. It returns when all owners have done it.
func (s *Server) FlushPrefix(ctx context.Context, prefix string) error {
	_, err := s.runOnAllShards(ctx, &protocol.Request{Verb: protocol.VerbLP, Key: []byte(prefix)}, s.flushingPrefix(prefix))
	return err
}

// flushingPrefix takes the root of the flush from the grants of all users, so an owner need not know who has sent it.
func (s *Server) flushingPrefix(prefix string) shardOperation {
	root := s.users.Table().NarrowestGrant(prefix)
	return func(by *owner.Caller, now int64, done func(shard.ID)) (lease.Token, error) {
		return 0, by.FlushPrefix(now, prefix, len(root), done)
	}
}

// runOnAllShards executes a request in every shard. An error wraps owner.ErrPartial if some shards may have done it.
func (s *Server) runOnAllShards(ctx context.Context, req *protocol.Request, local shardOperation) (lease.Token, error) {
	raw, err := protocol.AppendRequest(nil, req)
	if err != nil {
		return 0, err
	}
	return s.asCaller(ctx, func(by *owner.Caller) (lease.Token, error) {
		recordForAll(by, s.clock.Now(), req)
		r, err := s.newAllShardsRequest(by, req.Verb, s.session.Read().Now, local)
		if !r.othersOwn(err) {
			return r.token, err
		}
		r.raw = raw
		r.send()
		if err := r.finish(ctx, by); err != nil {
			return 0, doneInPart(err)
		}
		return r.token, nil
	})
}

// Fence is the command lf for a shard that this node owns; see owner.Owner.Fence.
func (s *Server) Fence(ctx context.Context, id shard.ID, token lease.Token) error {
	return s.owner.Fence(ctx, uint64(id), token) // a hash below the number of shards is its own shard
}

// Proofs returns the followed keys of this node.
func (s *Server) Proofs() *proof.Table { return s.proofs }

// HasSession reports whether this node may serve its shards.
func (s *Server) HasSession() bool { return s.session.Read().Session != 0 }
