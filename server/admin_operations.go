package server

import (
	"bytes"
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
	hash := shard.Hash(key)
	raw, err := protocol.AppendRequest(nil, &protocol.Request{Verb: protocol.VerbLD, Key: key})
	if err != nil {
		return 0, err
	}
	by, deadline := s.caller(ctx), time.Now().Add(s.cfg.forwardTimeout)
	for pause := firstPause; ; pause *= 2 {
		token, err := by.Invalidate(s.readClock().now, hash, key, 0)
		if !errors.Is(err, owner.ErrNotOwner) || s.cfg.Peers == nil {
			s.awaitHold(by)
			return token, err
		}
		at, known := s.routes.RouteHash(hash)
		if known && !at.Local && at.Node.ID != "" {
			call := raw
			if s.peer(at.Node.ID).knowsOrigins() {
				call = append(originHead(by.By), raw...)
			}
			if token, err = s.askOwner(ctx, at, call, deadline); err == nil {
				return token, nil
			}
		}
		// It is safe to do it twice.
		if time.Until(deadline) <= pause || !wait(ctx, pause) {
			return 0, fmt.Errorf("shard %d: %w", at.Shard, err)
		}
	}
}

// askOwner sends a request whose reply is a token to another node.
func (s *Server) askOwner(ctx context.Context, at route.Place, raw []byte, deadline time.Time) (lease.Token, error) {
	type answer struct {
		reply []byte
		err   error
	}
	answers := make(chan answer, 1)
	err := s.callNode(at.Node.ID, 0, deadline, raw, func(reply []byte, _ bool, err error) {
		answers <- answer{bytes.Clone(reply), err}
	})
	if err != nil {
		return 0, fmt.Errorf("%s: %w", at.Node.ID, err)
	}
	select {
	case a := <-answers:
		switch {
		case a.err != nil:
			return 0, fmt.Errorf("%s: %w", at.Node.ID, a.err)
		case len(a.reply) == 0 || a.reply[0] != route.Done:
			return 0, fmt.Errorf("%s: %w", at.Node.ID, route.ErrAnswer)
		}
		return replyToken(a.reply[1:])
	case <-ctx.Done():
		return 0, ctx.Err()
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
	local := func(now int64, done func(shard.ID)) (lease.Token, error) { return s.bumpTag(now, tag, done) }
	return s.runOnAllShards(ctx, &protocol.Request{Verb: protocol.VerbLT, Key: tag}, local)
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
	return func(now int64, done func(shard.ID)) (lease.Token, error) {
		return 0, s.owner.FlushPrefix(now, prefix, len(root), done)
	}
}

// runOnAllShards executes a request in every shard. An error wraps owner.ErrPartial if some shards may have done it.
func (s *Server) runOnAllShards(ctx context.Context, req *protocol.Request, local shardOperation) (lease.Token, error) {
	raw, err := protocol.AppendRequest(nil, req)
	if err != nil {
		return 0, err
	}
	recordForAll(s.caller(ctx), s.clock.now(), req)
	r, err := s.newAllShardsRequest(req.Verb, s.readClock().now, local)
	if !r.othersOwn(err) {
		s.awaitHold(&r.by)
		return r.token, err
	}
	r.raw = raw
	r.send()
	if err := r.finish(ctx); err != nil {
		return 0, doneInPart(err)
	}
	return r.token, nil
}

// Fence is the command lf for a shard that this node owns; see owner.Owner.Fence.
func (s *Server) Fence(ctx context.Context, id shard.ID, token lease.Token) error {
	return s.owner.Fence(ctx, uint64(id), token) // a hash below the number of shards is its own shard
}

// Proofs returns the followed keys of this node.
func (s *Server) Proofs() *proof.Table { return s.proofs }

// HasSession reports whether this node may serve its shards.
func (s *Server) HasSession() bool { return s.readClock().session != 0 }
