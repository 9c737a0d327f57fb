package admin

import (
	"bytes"
	"maps"
	"net/http"
	"slices"
	"sort"

	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/server"
	"github.com/leasecache/leasecache/server/admin/api"
	"github.com/leasecache/leasecache/shard"
)

// list calls pick for each key with lease state and the request's prefix. It returns the results up to the
// request's limit, their total number, and whether some were cut. The keys for which the most readers wait come first.
func list[T any](s *Server, r *http.Request, pick func(shard.ID, *lease.KeyState) []T) (kept []T, total int64, cut bool, err error) {
	limit, err := limitOf(r, api.DefaultLimit, api.MaxLimit)
	if err != nil {
		return nil, 0, false, err
	}
	prefix, err := prefixOf(r.URL.Query())
	if err != nil {
		return nil, 0, false, err
	}
	awaited := make(map[int][]T) // by the number of readers
	s.srv.Keys(func(id shard.ID, k lease.KeyState) bool {
		if !bytes.HasPrefix(k.Key, prefix) {
			return true
		}
		found := pick(id, &k)
		total += int64(len(found))
		awaited[k.Waiting] = appendUpTo(limit, awaited[k.Waiting], found)
		return true
	})
	kept = []T{}
	for _, readers := range slices.Backward(slices.Sorted(maps.Keys(awaited))) {
		kept = appendUpTo(limit, kept, awaited[readers])
	}
	return kept, total, total > int64(len(kept)), nil
}

func appendUpTo[T any](limit int, to, more []T) []T {
	return append(to, more[:min(len(more), limit-len(to))]...)
}

func filterOf(r *http.Request) api.Filter { return api.Filter{ByPrefix: r.URL.Query().Has("prefix")} }

func leaseJSON(id shard.ID, k *lease.KeyState, refresh bool) *api.Lease {
	if k.Lease == 0 || k.LeaseLeft <= 0 {
		return nil
	}
	return &api.Lease{
		Name: api.NameOf(k.Key), Shard: uint32(id), Token: api.Token(k.Lease), LeftMS: millis(k.LeaseLeft),
		Doubt: k.LeaseDoubt, Refresh: refresh, Parked: int64(k.Waiting), Holder: clientOf(server.OriginOf(k.LeaseBy)),
	}
}

func intentsJSON(id shard.ID, k *lease.KeyState) []api.Intent {
	out := []api.Intent{}
	for _, in := range k.Intents {
		kind := api.KindFenced
		if in.Kind == lease.Bounded {
			kind = api.KindBounded
		}
		out = append(out, api.Intent{
			Name: api.NameOf(k.Key), Shard: uint32(id), Token: api.Token(in.Token), Kind: kind, LeftMS: millis(in.Left),
			Writer: clientOf(server.OriginOf(in.By)),
		})
	}
	return out
}

// doubtsJSON returns the tokens of a key's doubts, and the writer of each.
func doubtsJSON(k *lease.KeyState) (tokens []api.Token, writers []string) {
	tokens = []api.Token{}
	for _, d := range k.Doubts {
		tokens = append(tokens, api.Token(d.Token))
		writers = append(writers, clientOf(server.OriginOf(d.By)))
	}
	return tokens, writers
}

func (s *Server) leases(r *http.Request) (any, error) {
	kept, total, cut, err := list(s, r, func(id shard.ID, k *lease.KeyState) []api.Lease {
		l := leaseJSON(id, k, false)
		if l == nil {
			return nil
		}
		return []api.Lease{*l}
	})
	for i := range kept {
		key, _ := kept[i].Name.Bytes() // NameOf made it from a key
		if v, _, err := s.srv.Inspect(key); err == nil {
			kept[i].Refresh = v.Found
		}
	}
	reply := newListReply(r)
	kept = fit(reply, kept)
	return api.Leases{Leases: kept, Total: total, Truncated: cut || reply.Cut, Filter: filterOf(r), Relay: reply.Relay}, err
}

func (s *Server) intents(r *http.Request) (any, error) {
	kept, total, cut, err := list(s, r, intentsJSON)
	reply := newListReply(r)
	kept = fit(reply, kept)
	return api.Intents{Intents: kept, Total: total, Truncated: cut || reply.Cut, Filter: filterOf(r), Relay: reply.Relay}, err
}

func (s *Server) doubts(r *http.Request) (any, error) {
	kept, total, cut, err := list(s, r, func(id shard.ID, k *lease.KeyState) []api.Doubt {
		if len(k.Doubts) == 0 {
			return nil
		}
		tokens, writers := doubtsJSON(k)
		return []api.Doubt{{Name: api.NameOf(k.Key), Shard: uint32(id), Tokens: tokens, Writers: writers}}
	})
	_, cluster, _ := s.srv.Node()
	out := api.Doubts{
		Cluster: cluster, ShardCount: s.srv.ShardCount(), Shards: []api.ShardInDoubt{},
		Total: total, Filter: filterOf(r),
	}
	for _, v := range s.srv.Shards() {
		if below := max(v.State.FenceBelow(), v.State.TagDoubtBelow); below != 0 {
			out.Shards = append(out.Shards, api.ShardInDoubt{Shard: uint32(v.ID), Epoch: uint64(v.State.Epoch), Below: api.Token(below)})
		}
	}
	sort.Slice(out.Shards, func(i, j int) bool { return out.Shards[i].Shard < out.Shards[j].Shard })
	reply := newListReply(r)
	out.Shards = fit(reply, out.Shards)
	out.Keys = fit(reply, kept)
	out.Truncated = cut || reply.Cut
	out.Relay = reply.Relay
	return out, err
}
