package owner

import (
	"github.com/leasecache/leasecache/internal/reserved"
	"github.com/leasecache/leasecache/lease"
)

// lease is lease.Table.Lease, and recalls the shard's copies if the read changes its history. The bucket is locked.
//
// The identity of the database outlives such a change. Otherwise a client of a copy of the database could store its own.
func (w *Owner) lease(s *localShard, now int64, hash uint64, key []byte, q lease.Read, r lease.Reader) {
	q.AnyHistory = reserved.NamesDatabase(string(key))
	if s.table.Lease(now, hash, key, q, r) {
		w.holders.RecallAll(&s.copied)
	}
}

// NameHistory does in each served shard what a read with the sign would do. It counts the shards that have left another history,
// and those that have refused the sign. It skips shards that move, so its caller repeats it regularly.
func (w *Owner) NameHistory(now int64, sign uint64) (changed, refused int) {
	_ = w.forEachShard(now, nil, func(s *localShard) error {
		if err := w.checkTokens(s); err != nil {
			return err
		}
		switch isNew, refusal := s.table.Name(now, sign, true); {
		case isNew:
			changed++
			w.holders.RecallAll(&s.copied)
			w.wake(s.bucket, s.table.NextDue())
		case refusal != 0:
			refused++
		}
		return nil
	})
	return changed, refused
}
