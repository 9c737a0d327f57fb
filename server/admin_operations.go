package server

import (
	"context"

	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/server/admin/api"
	"github.com/leasecache/leasecache/server/internal/forward"
	"github.com/leasecache/leasecache/server/proof"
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
	return s.commands.Invalidate(ctx, originOf(ctx), key)
}

// InvalidateTag is the command lt. It returns when all owners have done it.
func (s *Server) InvalidateTag(ctx context.Context, tag []byte) (lease.Token, error) {
	return s.commands.InvalidateTag(ctx, originOf(ctx), tag)
}

// Flush is the command flush_all. It returns when all owners have done it.
func (s *Server) Flush(ctx context.Context) error {
	return s.commands.Flush(ctx, originOf(ctx))
}

// FlushPrefix is the command lp. It returns when all owners have done it.
func (s *Server) FlushPrefix(ctx context.Context, prefix string) error {
	return s.commands.FlushPrefix(ctx, originOf(ctx), prefix)
}

// Fence is the command lf for a shard that this node owns; see owner.Owner.Fence.
func (s *Server) Fence(ctx context.Context, id shard.ID, token lease.Token) error {
	return s.owner.Fence(ctx, uint64(id), token) // a hash below the number of shards is its own shard
}

// NameHistory is owner.Owner.NameHistory.
func (s *Server) NameHistory(sign uint64) (changed, refused int) {
	return s.owner.NameHistory(s.session.Read().Now, sign)
}

// Proofs returns the followed keys of this node.
func (s *Server) Proofs() *proof.Table { return s.proofs }

// HasSession reports whether this node may serve its shards.
func (s *Server) HasSession() bool { return s.session.Read().Session != 0 }

type originKey struct{}

// WithOrigin returns a context for Invalidate, InvalidateTag and Flush, whose events then have this origin.
func WithOrigin(ctx context.Context, o Origin) context.Context {
	return context.WithValue(ctx, originKey{}, o)
}

// Origin says where a request came from, for events. No right depends on it. Any part may be empty.
type Origin struct {
	Client string // its address
	Via    string // the node that forwarded the request, or "admin"
	User   string
}

func originOf(ctx context.Context) forward.Origin {
	o, _ := ctx.Value(originKey{}).(Origin)
	return forward.Origin(o)
}

// Kinds returns the reads that clients have reported to this node in the last minute.
func (s *Server) Kinds() []api.Kind { return s.commands.Stats.Kinds.LastMinute(s.clock.Now()) }
