package owner

import (
	"errors"
	"slices"
	"time"

	"github.com/leasecache/leasecache/internal/reserved"
	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/server/durable"
	"github.com/leasecache/leasecache/shard"
)

// The values that exist when their prefix is declared move from the cache into the durable store. Each command first moves its
// key, and a walk moves the rest. So a key never has a value in both.

// Declare is durable.Store.Declare, and begins to adopt the values of new prefixes.
func (w *Owner) Declare(session shard.Session, ttl time.Duration, next shard.Declaration) {
	store := w.UseDurable()
	isNew := slices.ContainsFunc(next.Since, func(since uint64) bool { return since > store.Declared().Changes })
	markAll := func() { w.eachShard(func(s *localShard) { s.durable.unadopted = s.durable.unadopted || isNew }) }
	markAll() // before the declaration shows, and again for a walk that ends meanwhile
	store.Declare(session, ttl, next)
	markAll()
	if isNew {
		w.durable.failure.Store(nil)
		w.AdoptValues()
	}
}

// adoptValue drops a copy of a row, and a hidden or void value, which would all become permanent. After an error, the value stays in
// the cache.
func (s *localShard) adoptValue(now int64, hash uint64, key []byte) error {
	s.table.VoidLease(now, key) // its fill could follow a removal of the prefix
	if !s.store.part.Has(hash, key) {
		s.store.changed(hash, key)
		return nil
	}
	if it, ok := s.table.Get(now, hash, key); ok && !s.isCopy(hash, &it) {
		if err := s.durable.Put(hash, key, it); err != nil {
			return err
		}
	}
	s.store.Delete(hash, key)
	return nil
}

// isCopy reports whether an item is a copy of a row. One that 0.15.0 has moved or written to a disk lacks the mark of a fill.
// Only the flags of a typed cache show it then.
func (s *localShard) isCopy(hash uint64, it *lease.Item) bool {
	_, wasOnDisk := s.store.rows.Find(hash)
	unmarked := wasOnDisk || shard.Epoch(it.Version.Epoch()) < s.tenure
	return !it.Plain() || it.Marked || unmarked && it.Flags&reserved.CacheFlags != 0
}

// AdoptValues starts a background walk that makes the cached values under newly durable prefixes durable. It does nothing if all
// served shards have adopted their values, or if a walk is running.
func (w *Owner) AdoptValues() {
	if w.Durable() == nil || len(w.Adopted()) == w.Serving() || w.durable.adopting.Swap(true) {
		return
	}
	go func() {
		defer w.durable.adopting.Store(false)
		err := w.adoptAll()
		w.durable.failure.Store(&err)
	}()
}

// Adopted returns the open shards whose cache has no values of durable keys.
func (w *Owner) Adopted() (shards []shard.ID) {
	w.eachShard(func(s *localShard) {
		if s.open && s.durable != nil && !s.durable.unadopted {
			shards = append(shards, s.id)
		}
	})
	return shards
}

// TakeAdoptionError returns, once, why the last walk has left values in the cache for good.
func (w *Owner) TakeAdoptionError() error {
	if err := w.durable.failure.Swap(nil); err != nil && !errors.Is(*err, ErrUnavailable) {
		return *err
	}
	return nil
}

func (w *Owner) adoptAll() (refused error) {
	const keysPerPage = 4096
	var work chore
	declared, before := w.Durable().Declared(), w.ServedEpochs(w.checkedClock())
	for at := Position(0); at < EndPosition(uint32(len(w.shards))); work.yield() {
		page, err := w.page(&pager{Page: Page{Next: at}, limit: keysPerPage, unadopted: true})
		if err != nil {
			return err
		}
		for _, k := range page.Keys {
			switch err := w.adoptKey(k.Key); {
			case errors.Is(err, ErrUnavailable), errors.Is(err, ErrOnDisk):
				before[shard.Of(k.Key, uint32(len(w.shards)))] = 0
			case err != nil:
				refused = err
			}
		}
		if err := w.awaitBackups(); err != nil {
			return err
		}
		at = page.Next
	}
	w.eachShard(func(s *localShard) {
		if refused == nil && s.open && before[s.id] == s.tokens.Epoch() && w.Durable().Declared() == declared {
			s.durable.unadopted = false
		}
	})
	return refused
}

// awaitBackups returns when the backups have all changes so far.
func (w *Owner) awaitBackups() error {
	var wait durable.Wait
	w.eachShard(func(s *localShard) { wait.AddShard(s.durable.Shard) })
	if len(wait) == 0 {
		return nil
	}
	confirmed := make(chan bool, 1)
	wait.Then(func(ok bool) { confirmed <- ok })
	if !<-confirmed {
		return unavailable("a backup has not confirmed the values")
	}
	return nil
}

func (w *Owner) adoptKey(key []byte) error {
	now, hash := w.checkedClock(), shard.Hash(key)
	s, err := w.lockValue(now, hash, key)
	if errors.Is(err, ErrOnDisk) {
		fetch := w.NewFetch(0)
		fetch.Add(now, key)
		fetch.Read(copyReadLimit)
		fetch.Promote(now, key)
		s, err = w.lockValue(now, hash, key)
	}
	if err != nil {
		return err
	}
	defer w.unlock(s)
	if !s.isDurable(key) {
		return nil
	}
	return s.adoptValue(now, hash, key)
}

// AdoptionCost estimates the durable memory for the values with some prefixes, without those on disk.
func (w *Owner) AdoptionCost(prefixes shard.Prefixes) (bytes int64) {
	w.sample(func(key []byte, size int, times float64) {
		if prefixes.Cover(key) {
			bytes += int64(float64(durable.Cost(size)) * times)
		}
	})
	return bytes
}
