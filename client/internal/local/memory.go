// Package local keeps values in the program's own memory, for as long as their nodes vouch for them.
package local

import (
	"container/list"
	"context"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/client/internal/deps"
	"github.com/leasecache/leasecache/client/internal/routing"
	"github.com/leasecache/leasecache/internal/parts"
	"github.com/leasecache/leasecache/internal/reserved"
	"github.com/leasecache/leasecache/shard"
)

// Memory keeps decoded results of the connector in this process. A result is served only while the lists of changes show that the nodes would
// serve it too. It is safe for concurrent use.
type Memory struct {
	checker *deps.Checker
	config  Config
	lists   changeLists
	byKey   sync.Map // of *Kept

	mu    sync.Mutex // for changes of byKey
	order list.List  // of *Kept; the front is evicted first
}

// Decoded is a result that nobody changes.
type Decoded interface {
	// Size returns the bytes of memory that it holds.
	Size() int
	// Stored returns the bytes from which it was decoded, without the parts.
	Stored() string
}

// Kept is a result in the Memory.
type Kept struct {
	Decoded
	Version      uint64 // see client.LeaseResult
	key          string
	since        Mark
	slots        []uint16    // of its own key and of its markers
	lists        []*nodeList // that cover those
	announcement parts.Digest
	expires      time.Time

	used  atomic.Bool
	place *list.Element
}

// size includes the struct, and its places in the map and in the order.
func (k *Kept) size() int64 {
	return int64(384 + len(k.key) + 2*cap(k.slots) + 8*cap(k.lists) + k.Size())
}

// Near is what the near copies of a client's caches share.
type Near struct {
	Free       atomic.Int64  // bytes
	Generation atomic.Uint64 // a copy is void if this has changed since before its request
}

// Config is what a Memory needs of its client.
type Config struct {
	Router         *routing.Router
	Namespace      string
	RequestTimeout time.Duration
	NearBytes      int
	Near           *Near
}

// New returns an empty Memory.
func New(checker *deps.Checker, config Config) *Memory {
	m := &Memory{checker: checker, config: config}
	m.lists.config = config
	m.lists.byAddr = make(map[string]*nodeList)
	m.lists.changed = sync.OnceValue(func() *changeTable { return new(changeTable) })
	config.Near.Free.Store(int64(config.NearBytes))
	return m
}

// Find returns the result for a call that began at some time, or nil.
//
// It needs a live copy of the announcement, because an eviction is in no list:
//
//	1: the announcement is evicted. 2: a barrier finds none, and returns. 3: R hits.
func (m *Memory) Find(ctx context.Context, s *deps.Source, key string, began time.Time) *Kept {
	found, ok := m.byKey.Load(key)
	if !ok {
		return nil
	}
	k := found.(*Kept)
	if !began.Before(k.expires) || !m.checker.HoldsAnnouncement(began, k.announcement) || !s.OwnsUnder(ctx, k.announcement) {
		return nil
	}
	if !m.hasChanged(k) && !m.lists.confirm(ctx, k.lists, began) {
		return nil
	}
	if m.hasChanged(k) {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.remove(k)
		return nil
	}
	if !k.used.Load() {
		k.used.Store(true)
	}
	return k
}

func (m *Memory) hasChanged(k *Kept) bool {
	changed := m.lists.changed()
	return slices.ContainsFunc(k.lists, func(l *nodeList) bool { return l.view.Load().restarted > k.since }) ||
		slices.ContainsFunc(k.slots, func(slot uint16) bool { return Mark(changed[slot].Load()) > k.since })
}

// Mark comes before the first request of a read whose result may be kept.
func (m *Memory) Mark() Mark { return Mark(m.lists.replies.Load()) }

// Keep takes a hit whose value and markers were read after a mark.
func (m *Memory) Keep(h *deps.Hit, decoded Decoded, version uint64, since Mark, expires time.Time) {
	if decoded.Size() > m.config.NearBytes/8 {
		return
	}
	k := &Kept{Decoded: decoded, Version: version, key: h.Key, since: since, expires: expires}
	if !m.cover(k, h.Key) {
		return
	}
	list, _, _ := reserved.SplitParts(h.Flags, h.Data)
	for key, digest := range parts.All(list) {
		if string(key) == reserved.AnnouncementKey {
			k.announcement = digest
		} else if !m.cover(k, string(key)) {
			return
		}
	}
	m.add(k)
}

// cover lets a result depend on a key, or returns false if no list covers the key.
func (m *Memory) cover(k *Kept, key string) bool {
	hash := shard.Hash([]byte(m.config.Namespace + key))
	l := m.lists.listOf(key, hash, k.since)
	if l == nil || !strings.HasPrefix(key, reserved.MarkerPrefix) {
		return false
	}
	k.slots = append(k.slots, slotOf(hash))
	if !slices.Contains(k.lists, l) {
		k.lists = append(k.lists, l)
	}
	return true
}

// add evicts the results that were not used since their last turn. It leaves a quarter of the budget free for near copies, which evict nothing.
func (m *Memory) add(k *Kept) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if old, ok := m.byKey.Load(k.key); ok {
		m.remove(old.(*Kept))
	}
	free := &m.config.Near.Free
	for spared := 0; free.Load()-k.size() < int64(m.config.NearBytes/4); {
		oldest := m.order.Front()
		switch {
		case oldest == nil:
			return
		case oldest.Value.(*Kept).used.Swap(false) && spared < m.order.Len():
			m.order.MoveToBack(oldest)
			spared++
		default:
			m.remove(oldest.Value.(*Kept))
		}
	}
	free.Add(-k.size())
	k.place = m.order.PushBack(k)
	m.byKey.Store(k.key, k)
}

// Forget drops the result of a key that has missed on its node. Otherwise the next read would ask for a list only to learn that.
func (m *Memory) Forget(key string) {
	if k, ok := m.byKey.Load(key); ok {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.remove(k.(*Kept))
	}
}

func (m *Memory) remove(k *Kept) {
	if m.byKey.CompareAndDelete(k.key, k) {
		m.order.Remove(k.place)
		m.config.Near.Free.Add(k.size())
	}
}
