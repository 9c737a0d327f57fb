package admin

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/leasecache/leasecache/server/admin/api"
	"github.com/leasecache/leasecache/server/owner"
	"github.com/leasecache/leasecache/shard"
)

// keysPerNode is how many of the longest keys fit into a node's reply.
const keysPerNode = 1500

// movePatience is how long a page waits for a shard that no node serves.
const movePatience = time.Second

// nodePage is a node's part of a page of keys.
type nodePage struct {
	Node string
	owner.Page
}

type nodeKey struct {
	node string
	owner.PageKey
}

func (s *Server) keys(r *http.Request) (any, error) {
	q := r.URL.Query()
	limit, err := limitOf(r, api.DefaultLimit, api.MaxLimit)
	if err != nil {
		return nil, err
	}
	prefix, err := prefixOf(q)
	if err != nil {
		return nil, err
	}
	from, err := strconv.ParseUint(cmp.Or(q.Get("cursor"), "0"), 16, 64)
	if err != nil || owner.Position(from) >= owner.EndPosition(s.srv.ShardCount()) {
		return nil, errCursor
	}
	if fromNode(r.Context()) {
		node, _, _ := s.srv.Node()
		page, err := s.srv.Page(owner.Position(from), prefix, min(limit, keysPerNode))
		return nodePage{node, page}, err
	}
	for giveUp := time.Now().Add(movePatience); ; {
		page, err := s.clusterPage(r.Context(), q, owner.Position(from), limit)
		if err == nil || time.Now().After(giveUp) || r.Context().Err() != nil {
			return page, err
		}
		time.Sleep(movePatience / 20)
	}
}

// clusterPage asks all owners for their keys from one position on. The page ends where the shortest part does.
func (s *Server) clusterPage(ctx context.Context, q url.Values, from owner.Position, limit int) (api.Keys, error) {
	shards := s.srv.ShardCount()
	end := owner.EndPosition(shards)
	parts, missing := decodeReplies[nodePage](s.ask(ctx, s.ownerNodes(), api.PathKeys, q))
	covered := map[shard.ID]bool{}
	var keys []nodeKey
	next := end
	for _, part := range parts {
		next = min(next, part.Next)
		for _, id := range part.Shards {
			covered[id] = true
		}
		for _, k := range part.Keys {
			keys = append(keys, nodeKey{part.Node, k})
		}
	}
	keys, next = owner.CutPage(keys, func(k nodeKey) owner.PageKey { return k.PageKey }, next, limit)
	for id := range shard.ID(shards) {
		if !covered[id] && from.Concerns(id, next) {
			return api.Keys{}, gapError(id, missing)
		}
	}
	out := api.Keys{Keys: []api.Key{}, Progress: float64(next) / float64(end)}
	if next < end {
		out.Cursor = strconv.FormatUint(uint64(next), 16)
	}
	for _, k := range keys {
		out.Keys = append(out.Keys, k.json(shards))
	}
	return out, nil
}

func (k *nodeKey) json(shards uint32) api.Key {
	out := api.Key{
		Name: api.NameOf(k.Key), Shard: uint32(shard.Of(k.Key, shards)), Node: k.node,
		Size: k.Size, AgeMS: millis(k.Age), TTLMS: cmp.Or(millis(k.TTL), -1), Tier: api.TierMemory,
	}
	if k.OnDisk {
		out.Tier = api.TierDisk
	}
	return out
}

// ownerNodes returns the nodes that own shards.
func (s *Server) ownerNodes() (nodes []string) {
	if s.cluster == nil {
		self, _, _ := s.srv.Node()
		return []string{self}
	}
	for _, m := range s.cluster.Overview().Nodes {
		if m.Shards > 0 {
			nodes = append(nodes, m.ID)
		}
	}
	return nodes
}

// gapError is the error of a page that lacks a shard.
func gapError(id shard.ID, missing []api.NodeError) error {
	if len(missing) > 0 {
		return httpError{http.StatusServiceUnavailable, fmt.Sprintf("cannot list the keys of %s: %s", missing[0].Node, missing[0].Error)}
	}
	return httpError{http.StatusServiceUnavailable, fmt.Sprintf("shard %d is moving, or has no owner at present: try again", id)}
}
