// Package proof keeps a node's proofs that the followers of the database are up to date, and bars the followed keys without one (P8).
//
//  1. A follower takes a stamp from each node.
//  2. It commits a heartbeat in the database.
//  3. The heartbeat arrives in its stream, and all invalidations before it are acknowledged.
//  4. It hands the stamps back. Each node may now serve the followed keys until its own stamp plus the bound.
//
// So no two clocks are compared, and a delay at any step only shortens the proof. A proof speaks for the whole cluster, so
// it also covers shards that arrive later. It is kept only in memory.
//
// The Go API of this package may change in any release.
package proof

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/server/admin/api"
)

// Table has the installed mappings, each with its newest proof.
type Table struct {
	wallEnd atomic.Int64 // the earliest of all proofs that have not ended

	coverage atomic.Pointer[Coverage]

	process string
	clock   func() (mono, wall int64)
	keys    *lease.Followed
	log     *slog.Logger

	mu       sync.Mutex
	changes  uint64
	mappings []*mapping
	unmapped map[string]int64 // when the last proof for a namespace without a mapping was refused
}

// ErrUnmapped is the refusal of a proof for a namespace without a mapping.
var ErrUnmapped = errors.New("run `leasectl follow install`")

const (
	unmappedLife = 10 * time.Second
	maxUnmapped  = 16
)

type mapping struct {
	api.Followed
	since      int64 // of its age
	mono, wall int64 // the end of its proof; 0 is none
	reported   int64 // when its harms arrived
	flushed    int64 // when its flushes arrived

	followers map[string]int64 // until when each counts as alive
}

const maxFollowers = 64

func (m *mapping) countFollowers(now int64) int {
	maps.DeleteFunc(m.followers, func(_ string, until int64) bool { return until <= now })
	return len(m.followers)
}

// NewTable returns a table without mappings.
func NewTable(keys *lease.Followed, clock func() (mono, wall int64), log *slog.Logger) *Table {
	t := &Table{process: rand.Text(), clock: clock, keys: keys, log: log, unmapped: map[string]int64{}}
	t.coverage.Store(new(Coverage))
	t.publish()
	return t
}

// Parse reads the document of control.Followed.
func Parse(document string) (list []api.Mapping, err error) {
	if document != "" {
		err = json.Unmarshal([]byte(document), &list)
	}
	return list, err
}

// Install adopts the mappings of the cluster's log, unless it has newer ones. One that has changed loses its proof.
func (t *Table) Install(changes uint64, document string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if changes <= t.changes {
		return
	}
	list, err := Parse(document)
	if err != nil {
		t.log.Error("cannot read which keys are followed; all keys are read from the database", "error", err)
		list = []api.Mapping{{Prefixes: []string{""}}}
	}
	now, _ := t.clock()
	var next []*mapping
	for _, installed := range list {
		m := t.find(installed.Namespace)
		if m == nil || !reflect.DeepEqual(m.Mapping, installed) {
			m = &mapping{Followed: api.Followed{Mapping: installed}, since: now, followers: make(map[string]int64)}
		}
		next = append(next, m)
		delete(t.unmapped, m.Namespace)
	}
	t.changes, t.mappings = changes, next
	t.coverage.Store(new(newCoverage(list)))
	t.publish()
}

func (t *Table) find(namespace string) *mapping {
	if i := slices.IndexFunc(t.mappings, func(m *mapping) bool { return m.Namespace == namespace }); i >= 0 {
		return t.mappings[i]
	}
	return nil
}

// Prove accepts a follower's proof if it has a stamp of this process, and returns a new stamp.
func (t *Table) Prove(r *api.ProofRequest) (api.NodeProof, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	m, now := t.find(r.Namespace), t.stamp()
	switch {
	case len(r.Stamps) > 0 && r.Sender() == "": // a follower without a name may not know all markers
		return api.NodeProof{}, errors.New("this follower is too old for the cluster: upgrade leasectl")
	case m == nil:
		t.forgetUnmapped(now)
		if len(r.Namespace) <= protocol.MaxKey && (len(t.unmapped) < maxUnmapped || t.unmapped[r.Namespace] != 0) {
			t.unmapped[r.Namespace] = now.Mono
		}
		return api.NodeProof{}, fmt.Errorf("the cluster has no mapping for the namespace %q: %w", r.Namespace, ErrUnmapped)
	case m.Database != r.Database:
		return api.NodeProof{}, fmt.Errorf("the cluster follows another database (%s, not %s): check --postgres or --mysql, or run `leasectl follow install` if the database was replaced", m.Database, r.Database)
	case m.Rules != r.Rules:
		return api.NodeProof{}, errors.New("the cluster has another mapping: start the follower with the installed file, or run `leasectl follow install` with this one")
	}
	t.expire(now)
	length := (r.BoundMS - r.SpentMS) * int64(time.Millisecond)
	for _, s := range r.Stamps {
		if s.Process != t.process || s.Mono > now.Mono {
			continue
		}
		if m.countFollowers(now.Mono) < maxFollowers {
			m.followers[r.Sender()] = s.Mono + length
		}
		if s.Mono <= m.Stamp.Mono {
			continue
		}
		m.Stamp, m.since, m.Heartbeat, m.BoundMS, m.LagMS = s, s.Mono, r.Heartbeat, r.BoundMS, r.LagMS
		if now.Mono < s.Mono+length && now.Wall < s.Wall+length {
			if !m.Proven {
				t.log.Info("a follower has given a proof; its keys are served", "namespace", m.Namespace)
			}
			m.Proven, m.mono, m.wall = true, s.Mono+length, s.Wall+length
			t.publish()
		}
	}
	return api.NodeProof{Now: now, Proven: m.Proven, Stamp: m.Stamp, Heartbeat: m.Heartbeat}, nil
}

// Coverage returns which keys the mappings invalidate.
func (t *Table) Coverage() Coverage { return *t.coverage.Load() }

// Unmapped returns the namespaces whose proofs were just refused for lack of a mapping.
func (t *Table) Unmapped() []string {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.forgetUnmapped(t.stamp())
	return slices.Sorted(maps.Keys(t.unmapped))
}

func (t *Table) forgetUnmapped(now api.Stamp) {
	maps.DeleteFunc(t.unmapped, func(_ string, at int64) bool { return time.Duration(now.Mono-at) > unmappedLife })
}

// Report keeps the harms that a follower has found, for State. It returns false if the namespace has no mapping.
func (t *Table) Report(r *api.HarmReport) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	m := t.find(r.Namespace)
	switch {
	case m == nil:
	case len(r.Flushes) > 0:
		m.Flushes, m.flushed = r.Flushes, t.stamp().Mono
	default:
		m.Harms, m.reported = r.Harms, t.stamp().Mono
	}
	return m != nil
}

func (t *Table) stamp() api.Stamp {
	mono, wall := t.clock()
	return api.Stamp{Process: t.process, Mono: mono, Wall: wall}
}

// CheckWall expires the proofs that have ended by the wall clock. It runs before each batch of commands. Commands compare only the
// monotonic clock, which stands still while a machine sleeps.
func (t *Table) CheckWall(wall int64) {
	if wall >= t.wallEnd.Load() {
		t.expireAt(wall)
	}
}

// WallEnd returns when the first proof ends by the wall clock.
func (t *Table) WallEnd() int64 { return t.wallEnd.Load() }

func (t *Table) expireAt(wall int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.expire(api.Stamp{Wall: wall})
}

func (t *Table) expire(now api.Stamp) {
	for _, m := range t.mappings {
		if m.Proven && (now.Mono >= m.mono || now.Wall >= m.wall) {
			m.Proven, m.mono, m.wall = false, 0, 0
			t.publish()
			t.log.Warn("no follower has given a proof within the bound; its keys are read from the database", "namespace", m.Namespace)
		}
	}
}

// publish lowers wallEnd first and raises it last, so that a batch which passes CheckWall finds the keys barred.
func (t *Table) publish() {
	var prefixes []lease.FollowedPrefix
	end, onlyRow := int64(math.MaxInt64), t.Coverage().OnlyRow
	for _, m := range t.mappings {
		if m.Proven {
			end = min(end, m.wall)
		}
		for _, p := range m.Prefixes {
			tagged := slices.Contains(m.Tagged, p)
			prefixes = append(prefixes, lease.FollowedPrefix{Prefix: p, Until: m.mono, Tagged: tagged, OnlyRow: onlyRow})
		}
	}
	t.wallEnd.Store(min(end, t.wallEnd.Load()))
	t.keys.Set(prefixes)
	t.wallEnd.Store(end)
}

// State returns the mappings with their proofs.
func (t *Table) State() api.Following {
	t.mu.Lock()
	defer t.mu.Unlock()
	out := api.Following{Changes: t.changes, Now: t.stamp(), Followed: []api.Followed{}}
	t.expire(out.Now)
	for _, m := range t.mappings {
		m.Followers = m.countFollowers(out.Now.Mono)
		m.ProofAgeMS = time.Duration(out.Now.Mono - m.since).Milliseconds()
		if time.Duration(out.Now.Mono-m.reported) > api.HarmLife {
			m.Harms = nil
		}
		if time.Duration(out.Now.Mono-m.flushed) > api.HarmLife {
			m.Flushes = nil
		}
		out.Followed = append(out.Followed, m.Followed)
	}
	return out
}
