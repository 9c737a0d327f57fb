// Package compound is for values that are made from parts: other cached values, or the markers of queries. It records the parts during a load,
// checks them at each hit, and notices when that does not pay.
//
// Writers know nothing of this. Tags on the value would save the check, but are not safe:
//
//	1: W commits under an intent on the part. 2: it dies before it invalidates the tag. 3: the value stays old.
package compound

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/client/internal/recent"
	"github.com/leasecache/leasecache/client/internal/routing"
	"github.com/leasecache/leasecache/client/internal/warning"
	"github.com/leasecache/leasecache/internal/parts"
)

// Checker compares lists of parts with the cache. A hit should neither move its parts nor wait for a second round trip, so it remembers what it
// has seen. Whatever it forgets costs only time.
type Checker struct {
	Config
	Memory Memory
	Near   Near
	// AlwaysCache is for tests of coherence, which write so often that no query would be worth caching.
	AlwaysCache bool
	Unconfirmed Unconfirmed

	seen         *recent.Map[seenPart] // by the key of a part
	lists        *recent.Map[partList] // the last list of a value, by its key
	announcement atomic.Pointer[announcementCopy]
	databases    databases
	lives        func() *lifeTable
}

// Config is what a Checker needs of its client.
type Config struct {
	Router         *routing.Router
	Addrs          []string
	Namespace      string
	RequestTimeout time.Duration
	NearBytes      int
	Warnings       *warning.Log
	// LateLease releases a lease whose reader has left.
	LateLease routing.LateReply
	// EndDoubt reports whether it could end the doubt of a key's shard.
	EndDoubt func(ctx context.Context, key string) bool
}

// Near is what the near copies of a client's caches share.
type Near struct {
	Free       atomic.Int64  // bytes
	Generation atomic.Uint64 // a copy is void if this has changed since before its request
}

// seenPart is the digest of a value that a check has fetched. While the key's value has that identity, it need not be fetched again.
type seenPart struct {
	identity Identity
	digest   parts.Digest
}

// partList is a stored list, and what it says. A damaged list says nothing.
type partList struct {
	stored  string
	keys    []string
	digests []parts.Digest
}

// The memory of a Checker, in bytes.
const (
	seenBytes = 8 << 20
	listBytes = 8 << 20
)

// NewChecker returns the Checker for a client.
func NewChecker(config Config) *Checker {
	c := &Checker{
		Config: config,
		seen:   recent.New(seenBytes, func(seenPart) int { return 0 }),
		lists:  recent.New(listBytes, func(l partList) int { return 2*len(l.stored) + 16*len(l.keys) }),
		lives:  sync.OnceValue(func() *lifeTable { return new(lifeTable) }),
	}
	c.Near.Free.Store(int64(config.NearBytes))
	c.Memory.init(c)
	return c
}

// SharesKeys reports whether another client has the same cluster and namespace.
func (c *Checker) SharesKeys(other *Checker) bool {
	first, second := c.Router.LastCluster(), other.Router.LastCluster()
	return c.Namespace == other.Namespace && (slices.Equal(c.Addrs, other.Addrs) || first != nil && second != nil && first.ID == second.ID)
}

func parseList(stored []byte) partList {
	all, _ := parts.Parse(stored)
	l := partList{stored: string(stored), keys: slices.Sorted(maps.Keys(all)), digests: make([]parts.Digest, len(all))}
	for i, key := range l.keys {
		l.digests[i] = all[key]
	}
	return l
}
