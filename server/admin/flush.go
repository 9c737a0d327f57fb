package admin

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/server/admin/api"
	"github.com/leasecache/leasecache/shard"
)

func (s *Server) flush(r *http.Request) (any, error) {
	var req api.FlushRequest
	if err := decodeBody(r, &req); err != nil {
		return nil, err
	}
	switch {
	case req.WaitMS < 0 || req.WaitMS > api.MaxFlushWaitMS:
		return nil, badRequest("wait_ms must be a number from 1 to %d", api.MaxFlushWaitMS)
	case req.Prefix != nil && (req.Doubt || !protocol.PlainKey([]byte(*req.Prefix))):
		return nil, badRequest("a prefix has 1 to %d bytes without spaces, and cannot be put in doubt", protocol.MaxKey)
	case req.WaitMS == 0:
		req.WaitMS = api.DefaultFlushWaitMS
	}
	if req.Prefix != nil {
		return s.flushPrefix(r.Context(), *req.Prefix)
	}
	if !req.Doubt {
		if err := s.srv.Flush(r.Context()); err != nil {
			return nil, httpError{http.StatusServiceUnavailable, err.Error()}
		}
		return api.Flushed{Shards: int64(s.srv.ShardCount()), Spared: s.spared("")}, nil
	}
	if s.cluster == nil {
		return nil, httpError{http.StatusConflict, "this node stores nothing on disk, so it cannot record doubts: " +
			"stop it, start it with another --cluster-id, and retire the old id in the fence table (docs/runbook.md, \"Start a new cluster\")"}
	}
	ctx, cancel := context.WithTimeout(r.Context(), time.Duration(req.WaitMS)*time.Millisecond)
	defer cancel()
	return s.flushIntoDoubt(ctx)
}

func (s *Server) flushPrefix(ctx context.Context, prefix string) (any, error) {
	before := s.prefixMerges(ctx)
	if err := s.srv.FlushPrefix(ctx, prefix); err != nil {
		if nodes := s.awaitedNodes(prefix); len(nodes) > 0 && s.srv.Durable().Cover([]byte(prefix)) {
			return nil, httpError{http.StatusServiceUnavailable, "the flush is incomplete, because " + waitingText(nodes)}
		}
		return nil, httpError{http.StatusServiceUnavailable, err.Error()}
	}
	done := api.Flushed{Shards: int64(s.srv.ShardCount()), Spared: s.spared(prefix)}
	for node, merges := range s.prefixMerges(ctx) {
		was, known := before[node]
		done.Merged = done.Merged || known && merges > was
	}
	return done, nil
}

// spared returns the durable prefixes that are narrower than a flushed one.
func (s *Server) spared(flushed string) []string {
	all := slices.Clone(s.srv.Durable())
	return slices.DeleteFunc(all, func(p string) bool { return p == flushed || !strings.HasPrefix(p, flushed) })
}

// prefixMerges returns the counters of the nodes that reply soon. The others must not hold up a flush.
func (s *Server) prefixMerges(ctx context.Context) map[string]int64 {
	ctx, cancel := context.WithTimeout(ctx, 500*time.Millisecond)
	defer cancel()
	statuses, _ := decodeReplies[api.Status](s.askNodes(ctx, api.PathStatus, nil))
	merges := make(map[string]int64)
	for _, status := range statuses {
		merges[status.Node] = status.PrefixMerges
	}
	return merges
}

// flushedPrefix returns the prefix that a request would flush, so that its sender's right can be checked.
func flushedPrefix(_ url.Values, body []byte) []api.Name {
	var req api.FlushRequest
	if json.Unmarshal(body, &req) != nil || req.Prefix == nil {
		return nil
	}
	return []api.Name{{Key: *req.Prefix}}
}

// flushIntoDoubt gives every shard a new epoch in doubt. A shard is done when the epoch is agreed
// on and its owner has applied it.
func (s *Server) flushIntoDoubt(ctx context.Context) (any, error) {
	s.log.Warn("an operator is flushing all shards and putting them in doubt, because the database may have lost commits")
	epochs, why := s.cluster.Doubt(ctx)
	if len(epochs) == 0 {
		return nil, httpError{http.StatusServiceUnavailable, fmt.Sprintf("nothing was done: %v", why)}
	}
	var missing missingShards
	for i, e := range epochs {
		if e == 0 {
			missing.add(shard.ID(i), "not agreed on", why)
		}
	}
	for _, u := range s.srv.Settled(ctx, epochs) {
		state := u.Node + " did not execute it"
		if u.Node == "" {
			state = "it has no owner"
		}
		missing.add(u.Shard, state, u.Err)
	}
	if missing.shards > 0 {
		return nil, httpError{http.StatusServiceUnavailable, missing.sentence(len(epochs))}
	}
	return api.Flushed{Shards: int64(len(epochs)), Doubt: true, Spared: s.spared("")}, nil
}

// missingShards groups the shards that are not done by their state.
type missingShards struct {
	shards int
	groups []group
}

type group struct {
	state string
	why   error // of its first shard
	ids   []shard.ID
}

func (m *missingShards) add(id shard.ID, state string, why error) {
	m.shards++
	for i := range m.groups {
		if m.groups[i].state == state {
			m.groups[i].ids = append(m.groups[i].ids, id)
			return
		}
	}
	m.groups = append(m.groups, group{state, why, []shard.ID{id}})
}

func (m *missingShards) sentence(all int) string {
	parts := make([]string, len(m.groups))
	for i, g := range m.groups {
		parts[i] = fmt.Sprintf("shards %s: %s (%v)", ranges(g.ids), g.state, g.why)
	}
	return fmt.Sprintf("%d of %d shards are not known to be in doubt and empty; %s; repeat the command when `leasectl nodes` shows that these shards have owners again; that is safe for the other shards",
		m.shards, all, strings.Join(parts, "; "))
}

// ranges formats ascending ids as 1-3,7.
func ranges(ids []shard.ID) string {
	var b strings.Builder
	for i := 0; i < len(ids); {
		j := i
		for j+1 < len(ids) && ids[j+1] == ids[j]+1 {
			j++
		}
		if i > 0 {
			b.WriteByte(',')
		}
		b.WriteString(strconv.Itoa(int(ids[i])))
		if j > i {
			b.WriteString("-" + strconv.Itoa(int(ids[j])))
		}
		i = j + 1
	}
	return b.String()
}
