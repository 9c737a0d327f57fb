package durable

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"github.com/leasecache/leasecache/shard"
)

// The saved values are frames: the declaration as JSON, and then one or more for each shard, in their order:
//
//	the id of the values (u64) · 1 in the shard's last frame, otherwise 0 · records
const (
	frameHead  = 9
	frameBytes = 1 << 20
)

// Save follows Stop. It writes the values of all roles, until the context ends. write must not keep a frame.
func (d *Store) Save(ctx context.Context, write func(frame []byte) error) (complete bool, _ error) {
	now, declared := d.Clock(), d.declared.Load()
	frame, err := json.Marshal(declared)
	if err == nil {
		err = write(frame)
	}
	saved := 0
	for ; err == nil && ctx.Err() == nil && saved < len(d.shards); saved++ {
		s := &d.shards[saved]
		s.mu.Lock()
		spaces := slices.Clone(s.spaces)
		frame = append(little.AppendUint64(frame[:0], s.id), 0)
		s.mu.Unlock()
		for _, in := range spaces {
			for r := range in.all() {
				if frame = r.appendTo(frame, now); len(frame) < frameBytes {
					continue
				}
				if err := write(frame); err != nil {
					return false, err
				}
				frame = frame[:frameHead]
			}
		}
		frame[frameHead-1] = 1
		err = write(frame)
	}
	return saved == len(d.shards), err
}

var errMalformed = errors.New("the durable values are malformed")

// Load reads what Save has written age ago, before the first session. It returns how many shards are whole, counted from the
// first. Their values are used only if a role names their id.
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
	s.id, s.loaded = little.Uint64(frame), true
	return s.apply(frame[frameHead:], savedAt)
}
