// Package local keeps decoded values in the program's own memory: the results of the connector, and the values of typed
// caches with the option Near. A copy is served only while the claims on its key and on its parts hold. Decodings are
// the values of other hits.
package local

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/client/internal/deps"
)

// Memory is safe for concurrent use.
type Memory struct {
	config Config
	byName index
	missed atomic.Pointer[recentNames] // nil while there is plenty of room

	mu    sync.Mutex // for changes of byName
	order order
	bytes int
}

// Config is what a Memory needs of its client.
type Config struct {
	Checker        *deps.Checker
	Bytes          int
	RequestTimeout time.Duration
	// Admit reports whether the client may use the cache at all.
	Admit func(ctx context.Context, now time.Time) bool
}

// New returns an empty Memory.
func New(config Config) *Memory { return &Memory{config: config} }

// Find returns the copy for a call that began at some time, or nil. A name is a hash of the caller's choice, so the caller
// must check that the copy is its own.
func (m *Memory) Find(ctx context.Context, s *deps.Source, name uint64, began time.Time) *Copy {
	c := m.byName.get(name)
	if c == nil {
		return nil
	}
	if !m.Confirms(ctx, s, c, began) {
		m.Wants(name) // it has had its first read
		return nil
	}
	c.noteUse()
	return c
}

// noteUse writes only once, because every hit passes here.
func (c *Copy) noteUse() {
	if !c.used.Load() {
		c.used.Store(true)
	}
}

// The memory of a copy with its slots in the index and the rounding of its allocations, and of each claim.
const copyBytes, claimBytes = 240, 40

// Keep adds a new copy, unless it would take more than a third of the memory. It reports whether there was room without an eviction.
func (m *Memory) Keep(name uint64, c *Copy, v Value) (hadRoom bool) {
	c.name = name
	c.Value = v
	c.size = copyBytes + len(c.Key) + claimBytes*cap(c.claims) + v.Size()
	if c.size > m.config.Bytes/3 {
		return false
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if old := m.byName.get(name); old != nil {
		m.remove(old)
	}
	before := m.bytes
	m.makeRoom(c.size)
	hadRoom = m.bytes == before
	m.bytes += c.size
	m.order.pushBack(c)
	m.byName.add(c)
	if m.bytes > m.config.Bytes/freeShare && m.missed.Load() == nil {
		m.missed.Store(newRecentNames(m.config.Bytes))
	}
	return hadRoom
}

// makeRoom evicts the copies that were not used since their last turn.
func (m *Memory) makeRoom(size int) {
	limit := m.config.Bytes - m.config.Bytes/16 // the rest is for the buffers of the connections that bring copies
	for spared := 0; m.bytes+size > limit; {
		oldest := m.order.front
		if oldest.used.Swap(false) && spared < m.order.len {
			m.order.remove(oldest)
			m.order.pushBack(oldest)
			spared++
		} else {
			m.remove(oldest)
		}
	}
}

func (m *Memory) drop(c *Copy) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.remove(c)
}

func (m *Memory) remove(c *Copy) {
	if m.byName.remove(c) {
		m.order.remove(c)
		m.bytes -= c.size
	}
}
