package owner

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/leasecache/leasecache/internal/storage/memory"
	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/shard"
)

// listing guards the walks that list the keys of a bucket's shards. The store cannot walk over one shard, so one walk serves
// all those that move one after the other. The lock is taken before the bucket's.
type listing struct {
	sync.Mutex
	expiry *time.Timer // of the last walk's keys
}

// listingLife is how long a listing is kept.
const listingLife = 2 * time.Second

// listedShard collects keys in pieces. To enlarge one long slice would hold the bucket's lock for milliseconds.
//
// INVARIANT: after the walk, and unless it is outdated, it has all keys of the shard in memory. Without the newer ones:
//
//	1 The bucket is listed for the move of a shard. 2 A client takes a lock in another shard. 3 That shard moves without it.
type listedShard struct {
	pieces [][]listedKey
	text   []byte // of the latest keys
	keys   int

	newer    map[string]int64 // the keys that were stored since the walk began, with their heat
	outdated bool             // there were too many of them
}

const (
	mostPieceKeys = 1024
	// A listed shard has room for so many newer keys, and for one more in a hundred.
	newerKeysRoom = 128
)

func (l *listedShard) add(key []byte, heat int64) {
	if n := len(l.pieces); n == 0 || len(l.pieces[n-1]) == cap(l.pieces[n-1]) {
		room := min(l.keys+8, mostPieceKeys)
		l.pieces, l.text = append(l.pieces, make([]listedKey, 0, room)), make([]byte, 0, room*len(key))
	}
	l.text = append(l.text, key...)
	last := &l.pieces[len(l.pieces)-1]
	*last = append(*last, listedKey{slices.Clip(l.text[len(l.text)-len(key):]), heat})
	l.keys++
}

func (l *listedShard) addNewer(key []byte, heat int64) {
	if len(l.newer) >= newerKeysRoom+l.keys/100 {
		l.outdated = true
		return
	}
	l.newer[string(key)] = heat
}

// sorted returns the keys, the hottest first.
func (l *listedShard) sorted(work *chore) []listedKey {
	keys := make([]listedKey, 0, l.keys+len(l.newer))
	for key, heat := range l.newer {
		keys = append(keys, listedKey{[]byte(key), heat})
	}
	for _, piece := range l.pieces {
		for _, k := range piece {
			if _, replaced := l.newer[string(k.key)]; !replaced {
				keys = append(keys, k)
			}
		}
		work.yield()
	}
	sortAsChore(work, keys, func(x, y listedKey) int { return cmp.Compare(y.heat, x.heat) })
	return keys
}

type listedKey struct {
	key  []byte
	heat int64
}

// heat orders items: those that were read come before all others, and then the last use decides.
//
// That time has steps of half a second, and items of one step are scattered. In the order of the walk, which is that of their
// hashes, they would crowd into one part of the receiver's smaller index, and be evicted there.
func heat(hash uint64, it *memory.Item) int64 {
	scattered := it.Accessed + int64(hash*0x9e3779b97f4a7c15>>40) // by up to 17 ms
	if it.Fetched {
		return scattered + 1<<60
	}
	return scattered
}

// list returns the keys that a shard has in memory, the hottest first. Only those that change during the call may be missing.
func (w *Owner) list(s *localShard, work *chore) []listedKey {
	b := s.bucket
	b.listing.Lock()
	defer b.listing.Unlock()
	return w.takeListed(s, work).sorted(work)
}

// takeListed walks over the bucket unless the last walk still serves. The listing is locked.
func (w *Owner) takeListed(s *localShard, work *chore) *listedShard {
	b := s.bucket
	now := w.clock()
	b.mu.Lock()
	defer b.mu.Unlock()
	if !s.store.used {
		return new(listedShard)
	}
	if s.store.listed == nil || s.store.listed.outdated {
		if b.listing.expiry != nil {
			b.listing.expiry.Stop()
		}
		w.listBucket(b, now, work)
		b.listing.expiry = time.AfterFunc(listingLife, b.dropListing)
	}
	listed := s.store.listed
	s.store.listed = nil
	return listed
}

func (b *bucket) dropListing() {
	b.listing.Lock()
	defer b.listing.Unlock()
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, s := range b.shards {
		s.store.listed = nil
	}
}

// listBucket lists the keys of each shard in a bucket, with their heat. The caller has both locks.
func (w *Owner) listBucket(b *bucket, now int64, work *chore) {
	for _, s := range b.shards {
		s.store.listed = &listedShard{newer: make(map[string]int64)}
	}
	var at memory.Place
	for step, more := 1, true; more && !b.mu.stopped; step++ {
		at, more = b.mu.part.Walk(at, now, func(key []byte, it memory.Item) {
			hash := shard.Hash(key)
			if s := w.shardOf(hash); lease.Token(it.Version) >= s.floorOf(key) {
				s.store.listed.add(key, heat(hash, &it))
			}
		})
		if step%2 == 0 {
			work.pause(b)
		}
	}
}
