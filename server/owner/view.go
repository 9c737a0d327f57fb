package owner

import (
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/server/internal/holders"
	"github.com/leasecache/leasecache/shard"
)

// ShardView describes one shard, for people.
type ShardView struct {
	ID    shard.ID
	State lease.ShardState
	Stats lease.Stats
	Noted shard.Note
}

// Shards describes every shard that is open here. It works also without a session and during a
// stop.
func (w *Owner) Shards(now int64) []ShardView {
	views := make([]ShardView, 0, len(w.shards))
	for i := range w.shards {
		s := &w.shards[i]
		s.bucket.mu.Lock()
		if s.open {
			views = append(views, ShardView{ID: s.id, State: s.table.Shard(now), Stats: s.table.Stats(), Noted: s.noted})
		}
		s.bucket.mu.Unlock()
	}
	return views
}

// OldestDoubt returns the age of the oldest doubt in the open shards, and of the oldest costly one; 0 if there is none.
func (w *Owner) OldestDoubt(now int64) (oldest, costly time.Duration) {
	for i := range w.shards {
		s := &w.shards[i]
		s.bucket.mu.Lock()
		if s.open {
			since, costlySince := s.table.DoubtSince(now, s.opened)
			oldest = max(oldest, time.Duration(now-since))
			costly = max(costly, time.Duration(now-costlySince))
		}
		s.bucket.mu.Unlock()
	}
	return oldest, costly
}

// Serving returns the number of open shards.
func (w *Owner) Serving() (n int) {
	for i := range w.shards {
		s := &w.shards[i]
		s.bucket.mu.Lock()
		if s.open {
			n++
		}
		s.bucket.mu.Unlock()
	}
	return n
}

// Keys calls f for every key with lease state in the shards served here, until f returns false. It
// calls f without a lock, with copies that it makes shard by shard.
func (w *Owner) Keys(now int64, f func(shard.ID, lease.KeyState) bool) {
	for i := range w.shards {
		s, err := w.lock(now, uint64(i))
		if err != nil {
			continue
		}
		var states []lease.KeyState
		s.table.Each(now, func(k lease.KeyState) bool {
			states = append(states, k)
			return true
		})
		w.unlock(s)
		for _, k := range states {
			if !f(s.id, k) {
				return
			}
		}
	}
}

// KeyView describes one key. Its slices belong to the caller.
type KeyView struct {
	Shard   ShardView
	Lease   lease.KeyState
	Answer  lease.Answer // the answer to a peek
	Found   bool         // Item holds the value, which may be stale
	Item    lease.Item
	Holders []holders.View
	OnDisk  bool // the value had to be fetched; the caller of Inspect sets it

	OfFormerHistory bool // only plain commands see Item
}

// Inspect describes a key. It changes nothing, but expires what is due. The error may be ErrOnDisk.
func (w *Owner) Inspect(now int64, hash uint64, key []byte) (KeyView, error) {
	s, err := w.lockValue(now, hash, key)
	if err != nil {
		return KeyView{}, err
	}
	defer w.unlock(s)
	v := KeyView{
		Shard:   ShardView{ID: s.id, State: s.table.Shard(now), Stats: s.table.Stats(), Noted: s.noted},
		Lease:   s.table.Inspect(now, hash, key),
		Holders: w.holders.Of(&s.copied, hash),
	}
	peek := peeker{&v}
	if it, ok := s.lookDurable(now, key); ok {
		peek.Answer(&lease.Answer{Kind: lease.Hit, Item: it})
		return v, nil
	}
	if s.isDurable(key) && !s.store.part.Has(hash, key) { // no doubt concerns it
		v.Answer.Kind = lease.Empty
		return v, nil
	}
	s.store.looking = true
	defer func() { s.store.looking = false }()
	w.lease(s, now, hash, key, lease.Read{Peek: true, StaleOK: true, Inspects: true}, peek)
	isOnlyForPlain := v.Shard.State.DoubtBelow != 0 || s.table.History().Floor != 0
	if !v.Found && isOnlyForPlain && len(v.Lease.Doubts) == 0 {
		if it, ok := s.table.Get(now, hash, key); ok {
			v.found(&it)
			v.OfFormerHistory = s.table.OfFormerHistory(&it)
		}
	}
	return v, nil
}

func (v *KeyView) found(it *lease.Item) {
	v.Found, v.Item = true, *it
	v.Item.Value = append([]byte(nil), it.Value...)
	v.Item.Tags = append([]byte(nil), it.Tags...)
}

// peeker copies the answer to a peek, which is never parked.
type peeker struct{ v *KeyView }

func (p peeker) Park() lease.Reader { panic("owner: a peek does not wait") }

func (p peeker) Answer(a *lease.Answer) {
	p.v.Answer = *a
	if a.Kind == lease.Hit {
		p.v.found(&a.Item)
		p.v.Answer.Item = p.v.Item
	}
}

// Stats returns the sums of the counters of all shards, and the counts of tags.
func (w *Owner) Stats() lease.Stats {
	var sum lease.Stats
	for i := range w.shards {
		s := &w.shards[i]
		s.bucket.mu.Lock()
		st := s.table.Stats()
		s.bucket.mu.Unlock()
		sum.Add(&st)
	}
	sum.Tags, sum.FloorRises = w.tags.Len(), w.tags.Forgotten()
	return sum
}

// Counts are the values that came into memory from elsewhere, went to other nodes, or were swept, since the start.
type Counts struct {
	DiskHits                uint64
	Sent, SentBytes         uint64 // in planned moves
	Received, ReceivedBytes uint64
	Flushed                 uint64 // removed after a flush, before a command found them
}

type counts struct{ diskHits, sent, sentBytes, received, receivedBytes, flushed atomic.Uint64 }

// Counts returns the current numbers.
func (w *Owner) Counts() Counts {
	c := &w.counts
	return Counts{c.diskHits.Load(), c.sent.Load(), c.sentBytes.Load(), c.received.Load(), c.receivedBytes.Load(), c.flushed.Load()}
}
