package admin

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"slices"
	"strconv"

	"github.com/leasecache/leasecache/server/admin/api"
	"github.com/leasecache/leasecache/shard"
)

func (s *Server) hotKeys(r *http.Request) (any, error) {
	limit, err := limitOf(r, api.DefaultHotKeys, api.MaxHotKeys)
	switch {
	case err != nil:
		return nil, err
	case fromNode(r.Context()), r.URL.Query().Get("local") == "1":
		return s.localHotKeys(limit), nil
	}
	return s.clusterHotKeys(r.Context(), limit), nil
}

func (s *Server) localHotKeys(limit int) api.HotKeys {
	node, _, _ := s.srv.Node()
	keys, all := s.srv.HotKeys()
	out := api.HotKeys{Keys: []api.HotKey{}, PerSecond: all}
	for _, k := range keys[:min(limit, len(keys))] {
		out.Keys = append(out.Keys, api.HotKey{
			Name: api.NameOf([]byte(k.Key)), Shard: uint32(shard.Of([]byte(k.Key), s.srv.ShardCount())), Node: node,
			PerSecond: k.Requests, WritesPerSecond: k.Writes, Share: k.Requests / all,
		})
	}
	return out
}

func (s *Server) clusterHotKeys(ctx context.Context, limit int) api.HotKeys {
	parts, missing := decodeReplies[api.HotKeys](s.askNodes(ctx, api.PathHotKeys, url.Values{"limit": {strconv.Itoa(api.MaxHotKeys)}}))
	out := sumHotKeys(parts, limit)
	out.Missing = missing
	return out
}

// sumHotKeys adds the parts of nodes. Several have a key if its shard has moved.
func sumHotKeys(parts []api.HotKeys, limit int) api.HotKeys {
	hottestFirst := func(a, b api.HotKey) int { return cmp.Compare(b.PerSecond, a.PerSecond) }
	out := api.HotKeys{Keys: []api.HotKey{}}
	var all []api.HotKey
	for _, part := range parts {
		out.PerSecond += part.PerSecond
		all = append(all, part.Keys...)
	}
	slices.SortStableFunc(all, hottestFirst)
	places := map[api.Name]int{}
	for _, k := range all {
		if _, known := places[k.Name]; !known {
			places[k.Name] = len(out.Keys)
			out.Keys = append(out.Keys, api.HotKey{Name: k.Name, Shard: k.Shard, Node: k.Node})
		}
		sum := &out.Keys[places[k.Name]]
		sum.PerSecond += k.PerSecond
		sum.WritesPerSecond += k.WritesPerSecond
		sum.Share = sum.PerSecond / out.PerSecond
	}
	slices.SortStableFunc(out.Keys, hottestFirst)
	out.Keys = out.Keys[:min(limit, len(out.Keys))]
	return out
}
