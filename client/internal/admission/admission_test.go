package admission

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const (
	us = time.Microsecond
	ms = time.Millisecond
)

// tenant is a group of keys that are used alike.
type tenant struct {
	reads      int           // in each round
	keys       int           // that it reads in turn; 0 is one
	time       time.Duration // of its statement
	writeEvery int           // a write invalidates all its keys after so many reads; 0 is never
	stallEvery int           // one run in so many waits 100 ms for a lock; 0 is none
	slowRuns   [2]int        // the runs after the first number, up to the second, take 15 ms on a busy machine

	// The least share of its reads that must hit, or must bypass the cache.
	hits, bypasses float64
}

// program plays the reads of one tenant as the connector would.
type program struct {
	tenant
	name  string
	kind  *Kind
	check time.Duration

	cached                         map[string]bool
	readCount, runs, hit, bypassed int
}

// run returns the time of the statement. Its first runs include its preparation.
func (p *program) run() time.Duration {
	p.runs++
	switch {
	case p.stallEvery > 0 && p.runs%p.stallEvery == 0:
		return 100 * ms
	case p.runs > p.slowRuns[0] && p.runs <= p.slowRuns[1]:
		return 15 * ms
	case p.runs <= 3:
		return p.time + 2*ms
	}
	return p.time
}

func (p *program) read(now time.Time) {
	if p.writeEvery > 0 && p.readCount%p.writeEvery == 0 {
		clear(p.cached)
	}
	p.readCount++
	key := fmt.Sprint(p.name, p.readCount%max(p.keys, 1))
	plan := p.kind.Plan(now, key)
	if plan == Bypass {
		p.bypass(key)
		return
	}
	if p.check > 0 {
		p.kind.NoteCheck(key, p.check)
	}
	if p.cached[key] {
		p.hit++
		p.kind.NoteHit(key)
		return
	}
	_, meter := p.kind.StartLoad(context.Background(), plan == Peek || p.kind.WantsDirectLoad(key))
	meter.AddStatement(p.run())
	if !meter.Direct {
		meter.NoteMarkers()
		meter.AddPreparation(200 * us)
		p.cached[key] = true
	}
	meter.Finish([]string{key})
	p.kind.NoteLoad(key, !meter.Direct, false)
}

func (p *program) bypass(key string) {
	p.bypassed++
	if p.kind.WantsBare(key) {
		p.kind.NoteBare(key, p.run())
	} else {
		p.kind.NoteBypass(key, p.run())
	}
}

func TestWhatIsCached(t *testing.T) {
	for name, c := range map[string]struct {
		tenants []tenant
		check   time.Duration // before each read through the cache
	}{
		"a lookup that seldom changes": {tenants: []tenant{{reads: 10, time: 100 * us, writeEvery: 100, hits: 0.98}}},
		"a lookup that half hits":      {tenants: []tenant{{reads: 10, time: 100 * us, writeEvery: 2, bypasses: 0.9}}},
		"a report that half hits":      {tenants: []tenant{{reads: 10, time: 280 * ms, writeEvery: 2, hits: 0.5}}},
		"one write for many keys":      {tenants: []tenant{{reads: 10, keys: 200, time: ms, writeEvery: 1000, hits: 0.8}}},
		"keys that never repeat":       {tenants: []tenant{{reads: 10, keys: 1e6, time: ms, bypasses: 0.9}}},
		"waits for locks make no key costly": {tenants: []tenant{
			{reads: 10, keys: 7, time: 100 * us, writeEvery: 1, stallEvery: 50, bypasses: 0.9},
		}},
		"a large tenant beside a small writer": {tenants: []tenant{
			{reads: 100, time: 1500 * us, writeEvery: 1, bypasses: 0.9},
			{reads: 1, time: 280 * ms, writeEvery: 10, hits: 0.88},
		}},
		"a large tenant among keys that never repeat": {tenants: []tenant{
			{reads: 100, keys: 1e6, time: 100 * us, bypasses: 0.9},
			{reads: 1, time: 8 * ms, writeEvery: 10, hits: 0.85},
		}},
		"a costly key that always changes": {tenants: []tenant{
			{reads: 10, time: 100 * us, writeEvery: 1, bypasses: 0.9},
			{reads: 10, time: 5 * ms, writeEvery: 1, bypasses: 0.9},
			{reads: 1, time: 280 * ms, writeEvery: 10, hits: 0.88},
		}},
		"a lookup behind a check": {check: 200 * us, tenants: []tenant{{reads: 10, time: 100 * us, bypasses: 0.95}}},
		"the same over a network": {check: 1100 * us, tenants: []tenant{{reads: 10, time: 1150 * us, bypasses: 0.95}}},
		"a join behind a check":   {check: 200 * us, tenants: []tenant{{reads: 10, time: 2 * ms, hits: 0.98}}},
		"a report behind a check": {check: 200 * us, tenants: []tenant{{reads: 10, time: 280 * ms, hits: 0.999}}},
		"a lookup whose first runs were slow": {check: 200 * us, tenants: []tenant{
			{reads: 10, time: 100 * us, slowRuns: [2]int{0, 1}, bypasses: 0.85},
		}},
		"a lookup that was slow for a moment": {check: 200 * us, tenants: []tenant{
			{reads: 10, time: 100 * us, slowRuns: [2]int{40, 42}, bypasses: 0.85},
		}},
	} {
		t.Run(name, func(t *testing.T) {
			policy := Policy{SeldomHits: func(string, string) {}}
			kind := policy.NewKind("kind", 256, new(Account))
			var programs []*program
			for i, each := range c.tenants {
				programs = append(programs, &program{
					tenant: each, name: fmt.Sprint(i, ":"), kind: kind, check: c.check, cached: make(map[string]bool),
				})
			}
			for round := range int64(1000) {
				for _, p := range programs {
					for range p.reads {
						p.read(time.UnixMilli(10 * round))
					}
				}
			}
			for i, p := range programs {
				require.GreaterOrEqual(t, float64(p.hit)/float64(p.readCount), p.hits, "hits of tenant %d", i)
				require.GreaterOrEqual(t, float64(p.bypassed)/float64(p.readCount), p.bypasses, "bypasses of tenant %d", i)
			}
		})
	}
}

func TestAKindIsCachedAgainWhenTheWritesEnd(t *testing.T) {
	var reasons []string
	policy := Policy{SeldomHits: func(_, reason string) { reasons = append(reasons, reason) }}
	p := program{
		tenant: tenant{time: ms, writeEvery: 1},
		kind:   policy.NewKind("kind", 256, new(Account)),
		cached: make(map[string]bool),
	}
	p.kind.NoteChange("0", "sale", false)
	for range 1000 {
		p.read(time.Time{})
	}
	require.Equal(t, []string{"sale changes too often"}, reasons)
	p.writeEvery = 0
	for range 2 * sampleEvery {
		p.read(time.Time{})
	}
	require.Equal(t, Fill, p.kind.Plan(time.Time{}, "another key"))
}
