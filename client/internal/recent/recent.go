// Package recent is a map of limited memory.
package recent

import (
	"strings"
	"sync"
	"unsafe"
)

// Map has the values that were used last. It is safe for concurrent use.
//
// It has two generations. A value that is used moves into the newer one, and when that has half of the memory, the older one is dropped. So
// most reads need only the shared lock, unlike those of an exact LRU list.
type Map[V any] struct {
	limit int
	size  func(V) int

	mu           sync.RWMutex
	newer, older map[string]V
	used         int // by newer
}

// New returns a map of about so many bytes. size returns the bytes that a value points to.
func New[V any](bytes int, size func(V) int) *Map[V] {
	return &Map[V]{limit: bytes / 2, size: size, newer: make(map[string]V)}
}

// Get returns the value of a key, and counts as a use. Unlike Put, it does not keep the string of the key.
func (m *Map[V]) Get(key string) (v V, ok bool) {
	m.mu.RLock()
	v, ok = m.newer[key]
	m.mu.RUnlock()
	if ok {
		return v, true
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if v, ok = m.newer[key]; ok {
		return v, true
	}
	if v, ok = m.older[key]; ok {
		m.put(strings.Clone(key), v)
	}
	return v, ok
}

// Put sets the value of a key.
func (m *Map[V]) Put(key string, v V) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.put(key, v)
}

// Delete forgets a key.
func (m *Map[V]) Delete(key string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.delete(key)
}

func (m *Map[V]) put(key string, v V) {
	m.delete(key)
	if m.used+m.bytes(key, v) > m.limit {
		m.newer, m.older, m.used = make(map[string]V), m.newer, 0
	}
	m.newer[key] = v
	m.used += m.bytes(key, v)
}

func (m *Map[V]) delete(key string) {
	if old, ok := m.newer[key]; ok {
		m.used -= m.bytes(key, old)
	}
	delete(m.newer, key)
	delete(m.older, key)
}

// bytes allows for the free slots of a Go map.
func (m *Map[V]) bytes(key string, v V) int {
	return len(key) + m.size(v) + int(unsafe.Sizeof(key)+unsafe.Sizeof(v))*3/2
}
