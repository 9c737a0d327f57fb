package follow

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/leasecache/leasecache/internal/nap"
	"github.com/leasecache/leasecache/server/admin/api"
)

const (
	flushSeconds   = 60
	oftenFlushed   = 20 // transactions within flushSeconds; most migrations have fewer
	maxFlushCauses = 256
)

// flushTally finds the rules that are flushed often, for doctor.
type flushTally struct {
	mu     sync.Mutex
	causes map[flushCause]*flushCount
	second int // the present place in each flushCount
}

type flushCause struct{ cause, prefix string }

type flushCount struct {
	api.RuleFlush
	last      Commit
	perSecond [flushSeconds]int64
}

func (t *flushTally) add(commit Commit, cause, cure string, prefixes []string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.causes == nil {
		t.causes = make(map[flushCause]*flushCount)
	}
	key := flushCause{cause, prefixes[0]}
	c := t.causes[key]
	switch {
	case c == nil && len(t.causes) < maxFlushCauses:
		c = &flushCount{RuleFlush: api.RuleFlush{Prefixes: prefixes[:min(len(prefixes), 3)], Cause: cause, Cure: cure}}
		t.causes[key] = c
	case c == nil, c.last == commit:
		return
	}
	c.last = commit
	c.Count++
	c.perSecond[t.second]++
}

// tick advances the tally by a second, and returns the most frequent causes.
func (t *flushTally) tick() (often []api.RuleFlush) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.second = (t.second + 1) % flushSeconds
	for key, c := range t.causes {
		c.Count -= c.perSecond[t.second]
		c.perSecond[t.second] = 0
		if c.Count == 0 {
			delete(t.causes, key)
		} else if c.Count >= oftenFlushed {
			often = append(often, c.RuleFlush)
		}
	}
	slices.SortFunc(often, func(a, b api.RuleFlush) int {
		return cmp.Or(cmp.Compare(b.Count, a.Count), slices.Compare(a.Prefixes, b.Prefixes))
	})
	return often[:min(len(often), api.MaxHarms)]
}

func (s *session) reportFlushes(ctx context.Context) {
	for s.Report != nil && nap.Sleep(ctx, time.Second) == nil {
		if often := s.flushes.tick(); len(often) > 0 {
			s.Report(ctx, api.HarmReport{Namespace: s.Namespace, Flushes: often})
		}
	}
}
