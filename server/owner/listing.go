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

// listing has the keys of a bucket's shards. The store cannot walk over one shard, so one walk serves all those that move
// one after the other. The lock is taken before the bucket's.
type listing struct {
	sync.Mutex
	shards map[*localShard]*listedShard
}

// listingLife is how long a listing is kept.
const listingLife = 2 * time.Second

// listedShard collects keys in pieces. To enlarge one long slice would hold the bucket's lock for milliseconds.
type listedShard struct {
	pieces [][]listedKey
	text   []byte // of the latest keys
	keys   int
	puts   int // store.puts before the walk
}

const mostPieceKeys = 1024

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

// sorted returns the keys, the hottest first.
func (l *listedShard) sorted(work *chore) []listedKey {
	keys := make([]listedKey, 0, l.keys)
	for _, piece := range l.pieces {
		keys = append(keys, piece...)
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

// list returns the keys of a shard in memory, the hottest first. One in a hundred may be missing, if it is new.
func (w *Owner) list(s *localShard, work *chore) []listedKey {
	b := s.bucket
	b.listing.Lock()
	defer b.listing.Unlock()
	b.mu.Lock()
	puts := s.store.puts
	b.mu.Unlock()
	if puts == 0 {
		return nil
	}
	if l := b.listing.shards[s]; l == nil || puts-l.puts > l.keys/100 {
		if b.listing.shards == nil {
			defer func() { time.AfterFunc(listingLife, b.listing.drop) }() // the walk may take longer than that
		}
		b.listing.shards = w.listBucket(b, work)
	}
	defer delete(b.listing.shards, s)
	return b.listing.shards[s].sorted(work)
}

func (l *listing) drop() {
	l.Lock()
	defer l.Unlock()
	l.shards = nil
}

func (w *Owner) listBucket(b *bucket, work *chore) map[*localShard]*listedShard {
	now := w.clock()
	b.mu.Lock()
	defer b.mu.Unlock()
	shards := make(map[*localShard]*listedShard, len(b.shards))
	for _, s := range b.shards {
		shards[s] = &listedShard{puts: s.store.puts}
	}
	var at memory.Place
	for step, more := 1, true; more && !b.mu.stopped; step++ {
		at, more = b.mu.part.Walk(at, now, func(key []byte, it memory.Item) {
			hash := shard.Hash(key)
			if s := w.shardOf(hash); lease.Token(it.Version) >= s.floorOf(key) {
				shards[s].add(key, heat(hash, &it))
			}
		})
		if step%2 == 0 {
			work.pause(b)
		}
	}
	return shards
}
