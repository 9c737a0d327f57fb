package owner

import (
	"bytes"
	"slices"
	"sync"
	"time"

	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/shard"
)

// A durable prefix that covers copies of rows ends their caching. The owner finds such rows before a declaration, and their
// readers afterwards.

// kindOf returns a key up to its last colon. The rest is an id, which may be a secret.
func kindOf(key []byte) []byte { return key[:bytes.LastIndexByte(key, ':')+1] }

// FindFilled returns the kind of a copy of a row in memory that one of the prefixes covers, or "". It may look at all values.
func (w *Owner) FindFilled(prefixes shard.Prefixes) (kind string) {
	look := func(key []byte, it *lease.Item) {
		i := prefixes.Of(key)
		if i < 0 {
			return
		}
		if hash := shard.Hash(key); w.shardOf(hash).isCopy(hash, it) && !it.Marked {
			kind = max(prefixes[i], string(kindOf(key)))
		}
	}
	var work chore
	var err error
	deadline := time.Now().Add(filledSearch)
	for at, more := (Place{}), true; more && err == nil && kind == "" && time.Now().Before(deadline); work.yield() {
		at, more, err = w.Walk(at, w.checkedClock(), look)
	}
	return kind
}

// filledSearch fits into the time for a node's reply. The walk goes by the hashes, so it finds any kind that is not rare.
const filledSearch = time.Second

// refusedLeases has the last few kinds for which a lease was refused, because their keys are durable.
type refusedLeases struct {
	mu   sync.Mutex
	last [8]refusedLease
}

type refusedLease struct {
	key string // the first one of its kind
	at  int64
}

func (r *refusedLeases) note(now int64, key []byte) {
	if !r.mu.TryLock() { // a sample is enough
		return
	}
	defer r.mu.Unlock()
	oldest := &r.last[0]
	for i := range r.last {
		known := &r.last[i]
		if known.key != "" && bytes.Equal(kindOf([]byte(known.key)), kindOf(key)) {
			known.at = now
			return
		}
		if known.at < oldest.at {
			oldest = known
		}
	}
	*oldest = refusedLease{string(key), now}
}

// RefusedLeases returns those of the last five minutes whose keys are still durable.
func (w *Owner) RefusedLeases() (kinds []string) {
	const remembered = int64(5 * time.Minute)
	store, now := w.Durable(), w.checkedClock()
	if store == nil {
		return nil
	}
	prefixes := store.Declared().Prefixes
	r := &w.durable.refused
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, known := range r.last {
		key := []byte(known.key)
		if i := prefixes.Of(key); i >= 0 && now-known.at < remembered {
			kinds = append(kinds, max(prefixes[i], string(kindOf(key))))
		}
	}
	slices.Sort(kinds)
	return slices.Compact(kinds)
}
