package admin

import (
	"cmp"
	"net/http"
	"strconv"

	"github.com/leasecache/leasecache/server"
	"github.com/leasecache/leasecache/server/admin/api"
	"github.com/leasecache/leasecache/server/owner"
	"github.com/leasecache/leasecache/shard"
)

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
		return s.srv.OwnPage(owner.Position(from), prefix, limit)
	}
	awaited := s.awaitedNodes(string(prefix))
	keys, next, err := s.srv.ClusterPage(r.Context(), owner.Position(from), prefix, limit)
	if err != nil {
		return nil, httpError{http.StatusServiceUnavailable, err.Error()}
	}
	if len(awaited) == 0 { // a shard may have gone offline meanwhile
		awaited = s.awaitedNodes(string(prefix))
	}
	shards := s.srv.ShardCount()
	end := owner.EndPosition(shards)
	out := api.Keys{Keys: []api.Key{}, Progress: float64(next) / float64(end), WaitsFor: awaited}
	if next < end {
		out.Cursor = strconv.FormatUint(uint64(next), 16)
	}
	for _, k := range keys {
		out.Keys = append(out.Keys, listedKey(&k, shards))
	}
	return out, nil
}

func listedKey(k *server.OwnedKey, shards uint32) api.Key {
	out := api.Key{
		Name: api.NameOf(k.Key), Shard: uint32(shard.Of(k.Key, shards)), Node: k.Node,
		Size: k.Size, AgeMS: millis(k.Age), TTLMS: cmp.Or(millis(k.TTL), -1), Tier: api.TierMemory, Durable: k.Durable,
	}
	if k.OnDisk {
		out.Tier = api.TierDisk
	}
	return out
}
