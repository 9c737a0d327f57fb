package consensus

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"

	"github.com/leasecache/leasecache/shard"
	"github.com/leasecache/leasecache/shard/control"
)

// clusterEvents finds what happened to the nodes. The leader logs it, so that it is in one log.
type clusterEvents struct {
	nodes map[string]nodeSeen // nil: this node has just become the leader
	lost  map[shard.Session]bool
	found []clusterEvent // not logged yet
}

type nodeSeen struct {
	session           shard.Session // 0: it does not serve
	served            bool          // it had a session before
	draining, drained bool
}

type clusterEvent struct {
	level slog.Level
	text  string
	args  []any
}

func (e *clusterEvents) add(level slog.Level, text string, args ...any) {
	e.found = append(e.found, clusterEvent{level, text, args})
}

// look compares the State with the last one. duties are what the leader proposes by it.
func (e *clusterEvents) look(st *control.State, duties []control.Entry) {
	for _, d := range duties {
		if x, ok := d.(control.Expire); ok && !e.lost[x.Session] {
			e.lost[x.Session] = true
			e.add(slog.LevelWarn, "a node is lost: its session has expired", "node", st.Sessions[x.Session].Node,
				"shards", len(x.Owners), "now_at", receivers(st, x.Owners))
		}
		if offline, ok := d.(control.TakeOffline); ok {
			e.noteOffline(st, offline)
		}
	}
	before := e.nodes
	e.nodes = make(map[string]nodeSeen, len(st.Members))
	for id, m := range st.Members {
		was := before[id]
		now := nodeSeen{
			session: m.Session, served: before == nil || was.served || m.Session != 0,
			draining: m.Draining, drained: m.Draining && !st.Owns(m.Session),
		}
		e.nodes[id] = now
		if before == nil || id == st.Leader {
			continue
		}
		switch {
		case now.session != 0 && !was.served:
			e.add(slog.LevelInfo, "a node has joined", "node", id)
		case now.session != 0 && was.session == 0:
			e.add(slog.LevelInfo, "a node is back", "node", id)
		case now.session == 0 && was.session != 0 && !e.lost[was.session]:
			e.add(slog.LevelInfo, "a node has stopped", "node", id)
		}
		switch {
		case now.draining && !was.draining:
			e.add(slog.LevelInfo, "a node is being drained", "node", id)
		case !now.draining && was.draining:
			e.add(slog.LevelInfo, "the drain of a node has ended: it gets shards again", "node", id)
		}
		if now.drained && !was.drained {
			e.add(slog.LevelInfo, "a node is drained: it owns no shard", "node", id)
		}
	}
}

func (e *clusterEvents) noteOffline(st *control.State, offline control.TakeOffline) {
	for _, x := range offline.Sessions {
		if !e.lost[x.Session] {
			e.lost[x.Session] = true
			e.add(slog.LevelWarn, "a node is lost: other nodes get its shards, but the durable keys that they lack wait for it",
				"node", st.Sessions[x.Session].Node, "cure", "start it, or give those values up with `leasectl forget`")
		}
	}
}

// receivers lists the nodes that get shards, with their number.
func receivers(st *control.State, owners []control.Assignment) string {
	shards := make(map[string]int)
	for _, o := range owners {
		shards[st.Sessions[o.To].Node]++
	}
	var all []string
	for _, node := range slices.Sorted(maps.Keys(shards)) {
		all = append(all, fmt.Sprintf("%s:%d", node, shards[node]))
	}
	return strings.Join(all, ",")
}

// log writes what was found. It must not run under the State's lock.
func (e *clusterEvents) log(to *slog.Logger) {
	for _, f := range e.found {
		to.Log(context.Background(), f.level, f.text, f.args...)
	}
	e.found = nil
}
