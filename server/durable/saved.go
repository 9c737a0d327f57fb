package durable

import (
	"encoding/json"
	"errors"
	"time"

	"github.com/leasecache/leasecache/shard"
)

// The values that 0.15.0 saves at a stop are frames: the declaration as JSON, and then one or more for each shard, in their order:
//
//	the id of the values (u64) · 1 in the shard's last frame, otherwise 0 · records
const frameHead = 9

var errMalformed = errors.New("the durable values are malformed")

// Load reads what was saved age ago, before UseJournal. It returns how many shards are whole, counted from the first.
// Their values are used only if a role names their id.
func (d *Store) Load(read func() ([]byte, error), age time.Duration) (shards int, err error) {
	savedAt := d.Clock() - int64(age)
	frame, err := read()
	if err != nil {
		return 0, err
	}
	var declared shard.Declaration
	if json.Unmarshal(frame, &declared) != nil || len(declared.Since) != len(declared.Prefixes) {
		return 0, errMalformed
	}
	d.Declare(0, 0, declared)
	for shards < len(d.shards) {
		if frame, err = read(); err != nil {
			return shards, err
		}
		if len(frame) < frameHead || !d.shards[shards].load(frame, savedAt) {
			return shards, errMalformed
		}
		if frame[frameHead-1] == 1 {
			shards++
		}
	}
	return shards, nil
}

func (s *Shard) load(frame []byte, savedAt int64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.id, s.loaded, s.rewrites = little.Uint64(frame), true, true
	return s.apply(frame[frameHead:], savedAt)
}
