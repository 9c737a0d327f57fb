package deps

import (
	"context"
	"fmt"

	"github.com/cespare/xxhash/v2"

	"github.com/leasecache/leasecache/client/internal/scope"
	"github.com/leasecache/leasecache/internal/parts"
	"github.com/leasecache/leasecache/internal/reserved"
)

// The anchor of a side key's value is the other release's value under the key itself. It stands for "no write since", so it is
// compared by its fill. Its bytes would not do:
//
//	V9. 1: W changes a column that only the new release reads. 2: the old one fills the same bytes again. 3: the side value counts again.

// isAnchoredBy reports whether a digest of a list names this fill.
func (id Identity) isAnchoredBy(d parts.Digest) bool { return id.Token != 0 && d == id.anchor() }

func (id Identity) anchor() parts.Digest { return parts.Anchor(id.Cluster, id.Token) }

// ReadAnchors gives the values of side keys their anchors. If a key has no value now, its side value is never a hit. The call comes
// before the loader's queries:
//
//	V10. 1: R queries v1. 2: W commits v2. 3: the other release fills the key. 4: R ties v1 to that fill.
//
// These queries must go to the primary, because no intent ends the lease of a side key:
//
//	V13. 1: R reads the anchor. 2: a replica replays W's commit, which the primary does not show yet. 3: R reads v2 there, and another reader then v1.
func (r *Recorder) ReadAnchors(ctx context.Context, sides []string) {
	scope.Of(ctx).Loader().AllowsReplica = false
	anchors := make([]Part, len(sides))
	for i, side := range sides {
		anchors[i].Key, _ = reserved.MainKey(side)
		anchors[i].Want = WantIdentity
	}
	r.source.checker.ReadParts(ctx, anchors)
	r.first = make(map[string]parts.List, len(sides))
	for i, side := range sides {
		r.first[side] = parts.List{anchors[i].Key: anchors[i].Identity.anchor()}
	}
}

// SideSuffix returns the end of this loader's side keys, for values with these flags. Loaders that share it by mistake only
// replace each other's values, because each hit is checked as usual.
func (s *Source) SideSuffix(flags uint32) string {
	all := &s.checker.databases
	if len(all.list()) == 0 {
		return reserved.SideSuffix(flags)
	}
	session := all.commonSession()
	if db, known := s.database.Load().(Database); known {
		session = db.Session()
	}
	return reserved.SideSuffix(uint32(xxhash.Sum64String(fmt.Sprint(flags, Build(), session))))
}
