package stats

import (
	"bytes"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/leasecache/leasecache/protocol"
)

// stats detail counts memcached's classic commands by prefix: the part of the key before the
// first colon. Keys without a colon do not count. It is off by default, and then costs one load
// for each key.

const (
	// PrefixEnd ends the prefix of a key.
	PrefixEnd = ':'
	// maxPrefixes is memcached's limit. Later prefixes are not counted, so that a client with
	// random keys cannot fill the memory.
	maxPrefixes = 256
)

type prefixCounts struct{ gets, hits, sets, deletes atomic.Uint64 }

// Prefixes has the counters of each prefix. The table is never changed but replaced for a new
// prefix, so that counting needs no lock.
type Prefixes struct {
	counting atomic.Bool
	table    atomic.Pointer[map[string]*prefixCounts]
	mu       sync.Mutex // held to replace the table
}

// Switch turns the counting on or off.
func (p *Prefixes) Switch(on bool) { p.counting.Store(on) }

// On reports whether commands are counted.
func (p *Prefixes) On() bool { return p.counting.Load() }

// of returns the counters for the prefix of a key, or nil if it is not counted.
func (p *Prefixes) of(key []byte) *prefixCounts {
	if !p.On() {
		return nil
	}
	end := bytes.IndexByte(key, PrefixEnd)
	if end < 0 {
		return nil
	}
	if table := p.table.Load(); table != nil {
		if c := (*table)[string(key[:end])]; c != nil {
			return c
		}
		if len(*table) >= maxPrefixes {
			return nil
		}
	}
	return p.add(string(key[:end]))
}

func (p *Prefixes) add(prefix string) *prefixCounts {
	p.mu.Lock()
	defer p.mu.Unlock()
	table := p.table.Load()
	wider := map[string]*prefixCounts{}
	if table != nil {
		if c := (*table)[prefix]; c != nil {
			return c // another thread has added it
		}
		if len(*table) >= maxPrefixes {
			return nil
		}
		maps.Copy(wider, *table)
	}
	c := &prefixCounts{}
	wider[prefix] = c
	p.table.Store(&wider)
	return c
}

// Clear forgets all counts.
func (p *Prefixes) Clear() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.table.Store(nil)
}

// Get counts a read.
func (p *Prefixes) Get(key []byte, found bool) {
	if c := p.of(key); c != nil {
		c.gets.Add(1)
		if found {
			c.hits.Add(1)
		}
	}
}

// Set counts a store.
func (p *Prefixes) Set(key []byte) {
	if c := p.of(key); c != nil {
		c.sets.Add(1)
	}
}

// Delete counts a deletion.
func (p *Prefixes) Delete(key []byte) {
	if c := p.of(key); c != nil {
		c.deletes.Add(1)
	}
}

// Append appends the reply to stats detail dump, sorted by prefix.
func (p *Prefixes) Append(dst []byte) []byte {
	table := p.table.Load()
	if table == nil {
		return dst
	}
	for _, prefix := range slices.Sorted(maps.Keys(*table)) {
		c := (*table)[prefix]
		hits := c.hits.Load() // before gets, so that it is never above it
		dst = protocol.AppendPrefixStat(dst, []byte(prefix), c.gets.Load(), hits, c.sets.Load(), c.deletes.Load())
	}
	return dst
}
