package server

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
	prefixEnd = ':'
	// maxPrefixes is memcached's limit. Later prefixes are not counted, so that a client with
	// random keys cannot fill the memory.
	maxPrefixes = 256
)

type prefixCounts struct{ gets, hits, sets, deletes atomic.Uint64 }

// prefixes has the counters of each prefix. The table is never changed but replaced for a new
// prefix, so that counting needs no lock.
type prefixes struct {
	counting atomic.Bool
	table    atomic.Pointer[map[string]*prefixCounts]
	mu       sync.Mutex // held to replace the table
}

func (p *prefixes) on() bool { return p.counting.Load() }

// of returns the counters for the prefix of a key, or nil if it is not counted.
func (p *prefixes) of(key []byte) *prefixCounts {
	if !p.on() {
		return nil
	}
	end := bytes.IndexByte(key, prefixEnd)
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

func (p *prefixes) add(prefix string) *prefixCounts {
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

func (p *prefixes) clear() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.table.Store(nil)
}

func (p *prefixes) get(key []byte, found bool) {
	if c := p.of(key); c != nil {
		c.gets.Add(1)
		if found {
			c.hits.Add(1)
		}
	}
}

func (p *prefixes) set(key []byte) {
	if c := p.of(key); c != nil {
		c.sets.Add(1)
	}
}

func (p *prefixes) delete(key []byte) {
	if c := p.of(key); c != nil {
		c.deletes.Add(1)
	}
}

// append appends the reply to stats detail dump, sorted by prefix.
func (p *prefixes) append(dst []byte) []byte {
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

func (e *executor) statsDetail(req *protocol.Request) {
	var what []byte
	if len(req.Args) > 1 {
		what = req.Args[1]
	}
	switch p := &e.srv.prefixes; {
	case protocol.IsWord(what, "on"):
		p.counting.Store(true)
		e.replyLine(req, protocol.LineOK, outcomeOK)
	case protocol.IsWord(what, "off"):
		p.counting.Store(false)
		e.replyLine(req, protocol.LineOK, outcomeOK)
	case protocol.IsWord(what, "dump"):
		e.out = p.append(e.out)
		e.statsEnd(req)
	default:
		e.replyLine(req, "CLIENT_ERROR usage: stats detail on|off|dump\r\n", outcomeError)
	}
}
