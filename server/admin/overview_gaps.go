package admin

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/leasecache/leasecache/server/admin/api"
	"github.com/leasecache/leasecache/server/admin/diagnosis"
)

// seenMembers remembers the members of the last hour, because a node that is removed takes its history with it.
type seenMembers struct {
	mu     sync.Mutex
	last   map[string]time.Time
	joined map[string]time.Time // when those were first seen that the first look has not found
}

func (m *seenMembers) watch(ctx context.Context, ids func() []string) {
	for tick := time.Tick(diagnosis.Step); ; {
		select {
		case now := <-tick:
			m.note(now, ids())
		case <-ctx.Done():
			return
		}
	}
}

func (m *seenMembers) note(now time.Time, ids []string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	isFirstLook := m.last == nil
	if isFirstLook {
		m.last, m.joined = make(map[string]time.Time), make(map[string]time.Time)
	}
	for _, id := range ids {
		if _, known := m.last[id]; !known && !isFirstLook {
			m.joined[id] = now
		}
		m.last[id] = now
	}
	maps.DeleteFunc(m.joined, func(_ string, seen time.Time) bool { return now.Sub(seen) > historyLength })
	maps.DeleteFunc(m.last, func(_ string, seen time.Time) bool { return now.Sub(seen) > historyLength })
}

// gaps returns what the history of an overview lacks.
func (m *seenMembers) gaps(o *api.Overview) (all []api.Gap) {
	m.mu.Lock()
	defer m.mu.Unlock()
	var longestMS int64
	for _, n := range o.Nodes {
		if n.Report != nil {
			longestMS = max(longestMS, min(n.Report.Status.UptimeMS, historyLength.Milliseconds()))
		}
	}
	for _, n := range o.Nodes {
		switch {
		case n.Report == nil:
			all = append(all, api.Gap{Node: n.ID, Cause: api.GapSilent})
		case m.isNew(n.ID, o.Time.Add(-time.Duration(n.Report.Status.UptimeMS)*time.Millisecond)):
		case n.Report.Status.UptimeMS < longestMS-o.StepMS: // the nodes of a cluster never start at quite the same time
			all = append(all, api.Gap{Node: n.ID, AgeMS: n.Report.Status.UptimeMS, Cause: api.GapStarted})
		}
	}
	for _, id := range slices.Sorted(maps.Keys(m.last)) {
		if !slices.ContainsFunc(o.Nodes, func(n api.Member) bool { return n.ID == id }) {
			ageMS := o.Time.Sub(m.last[id]).Milliseconds() - o.StepMS // it has left before the next look
			all = append(all, api.Gap{Node: id, AgeMS: max(0, ageMS), Cause: api.GapRemoved})
		}
	}
	return all
}

// isNew reports whether a node has run since it joined, so that it had no earlier traffic.
func (m *seenMembers) isNew(id string, started time.Time) bool {
	_, known := m.last[id]
	return m.last != nil && !known || started.Before(m.joined[id])
}
