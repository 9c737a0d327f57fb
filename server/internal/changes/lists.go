// Package changes has a node's lists of changed keys, one for each prefix that clients ask for. With one request for a list, a client confirms all
// results that it keeps in its own memory. Nothing is pushed and no client is tracked.
//
// A position names a point in a list. If a list still has a client's position, then since that point the node has served the same shards, and every
// change of their keys under the prefix is in the list. Whatever would make that false restarts the list at a random position.
package changes

import (
	"bytes"
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/internal/reserved"
	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/shard"
)

const (
	maxLists, maxChanges = 64, 4096
	idleLife             = time.Minute
	// settleTime is how long after a change a list grants no lease, so that a program that writes in a loop does not wait.
	settleTime = 1500 * time.Microsecond
)

// Lists is safe for concurrent use. Its lock is taken after the lock of a bucket. Its times are readings of its clock.
type Lists struct {
	clock func() time.Duration
	used  atomic.Bool // there is a list

	mu       sync.Mutex
	all      []*list
	served   protocol.ServedShards
	leaseEnd time.Duration // of the last lease of any list
}

type list struct {
	prefix     []byte
	ring       [maxChanges]uint64 // the hash of the key that has changed at each position
	start, end uint64             // positions

	asked, settled, leaseEnd time.Duration
}

// New returns the lists of a node that serves none of its shards yet.
func New(shards uint32, clock func() time.Duration) *Lists {
	return &Lists{clock: clock, served: protocol.NewServedShards(shards)}
}

// Read returns the changes since a position. The first request for a prefix creates its list, or returns false if there is no room.
// Granting the lease is a part of the same step:
//
//	1 W sees no lease. 2 R reads the list, and gets one. 3 W adds its change, and returns.
func (ls *Lists) Read(prefix []byte, since uint64, lease bool) (protocol.Changes, bool) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	now := ls.clock()
	l := ls.find(prefix, now)
	if l == nil {
		return protocol.Changes{}, false
	}
	l.asked = now
	c := protocol.Changes{Position: l.end}
	if l.has(since) {
		for at := since; at < l.end; at++ {
			c.Hashes = binary.BigEndian.AppendUint64(c.Hashes, l.ring[at%maxChanges])
		}
	} else {
		c.Served = slices.Clone(ls.served)
	}
	if lease && now >= l.settled {
		c.Lease, l.leaseEnd = shard.ListLease, now+shard.ListWait
		ls.leaseEnd = l.leaseEnd
	}
	return c, true
}

func (l *list) has(position uint64) bool {
	return l.start <= position && position <= l.end && l.end-position <= maxChanges
}

// restart leaves the lease, whose holders know nothing of this.
func (l *list) restart() {
	l.start = 1 + rand.Uint64()/2
	l.end = l.start
}

// find returns nil if there is no room for a new list.
func (ls *Lists) find(prefix []byte, now time.Duration) *list {
	for _, l := range ls.all {
		if bytes.Equal(l.prefix, prefix) {
			return l
		}
	}
	ls.dropIdle(now)
	if len(ls.all) == maxLists {
		return nil
	}
	l := &list{prefix: bytes.Clone(prefix)}
	l.restart()
	ls.all = append(ls.all, l)
	ls.used.Store(true)
	return l
}

func (ls *Lists) dropIdle(now time.Duration) {
	ls.all = slices.DeleteFunc(ls.all, func(l *list) bool { return now-l.asked > idleLife })
	ls.used.Store(len(ls.all) > 0)
}

// Add is called under the lock under which a key changes, whether or not the key has a value. It returns until when the reply must wait, or 0.
func (ls *Lists) Add(key []byte, hash uint64) (hold time.Duration) {
	if !ls.used.Load() || !bytes.Contains(key, []byte(reserved.MarkerPrefix)) {
		return 0
	}
	ls.mu.Lock()
	defer ls.mu.Unlock()
	now := ls.clock()
	ls.dropIdle(now)
	for _, l := range ls.all {
		if !bytes.HasPrefix(key, l.prefix) {
			continue
		}
		l.ring[l.end%maxChanges], l.settled = hash, now+settleTime
		l.end++
		if l.leaseEnd > now {
			hold = max(hold, l.leaseEnd)
		}
	}
	return hold
}

// Restart is called under the lock under which a shard loses its keys with a prefix, which may be empty.
func (ls *Lists) Restart(prefix string) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	for _, l := range ls.all {
		if common := min(len(prefix), len(l.prefix)); prefix[:common] == string(l.prefix[:common]) {
			l.restart()
		}
	}
}

// SetServed says whether the lists cover a shard from now on.
//
//	1 A shard moves from A to B. 2 B invalidates a marker. 3 The list of A is unchanged, and confirms the result.
func (ls *Lists) SetServed(id shard.ID, served bool) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	ls.served.Set(uint32(id), served)
	for _, l := range ls.all {
		l.restart()
	}
}

// LeaseEnd returns when all leases are over that were granted so far.
func (ls *Lists) LeaseEnd() time.Duration {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	return ls.leaseEnd
}
