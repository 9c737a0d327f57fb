package owner

import (
	"bytes"
	"cmp"
	"context"
	"encoding/gob"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/leasecache/leasecache/internal/reserved"
	"github.com/leasecache/leasecache/internal/storage/disk"
	"github.com/leasecache/leasecache/internal/storage/memory"
	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/shard"
)

// What a clean stop saves for the next start is a list of frames: savedState, the index of each of its shards if the tier has
// rows, and records. Any beginning of the list is valid by itself. The indexes are saved, and not rebuilt from the rows, which
// include void ones.
//
// The records of guarded values come first, and an empty frame ends them. A value is guarded if a follower makes up for the
// invalidations that fail during the stop. Most writers ignore such a failure, because memcached comes back empty:
//
//	1 The node stops and saves the value of k. 2 A writer changes the row, and its delete fails. 3 The node serves the old value.

type savedState struct {
	Now     int64 // from the origin of the records
	Shards  []savedShard
	Bumps   lease.Bumps // for the rows
	Written [][]byte    // tags with an intent, whose bump the stop may have prevented
	Disk    disk.Contents
}

type savedShard struct {
	ID    shard.ID
	Epoch shard.Epoch
	Floor lease.Token // the highest of all; it is the floor of all keys unless there are Prefixes

	Prefixes lease.PrefixFloors
	Others   lease.Token // with Prefixes: the floor of all keys

	History lease.History
}

// Saved is the result of Save.
type Saved struct {
	Values, Rows int  // in memory; on disk
	Cut          bool // the time was over before the last value
}

const savedFrameBytes = 1 << 20

// HasValues reports whether Save would have anything to write.
func (w *Owner) HasValues() bool {
	return w.Serving() > 0 && (w.cache.Stats().Items > 0 || w.tier != nil && w.tier.Stats().Rows > 0)
}

// Save closes the tier, and then writes the frames for Load, until the context ends. Call it after Stop. Of the guarded values and of
// the others, those that were read come first. write must not keep a frame. Save returns the error of write.
func (w *Owner) Save(ctx context.Context, rules Rules, write func(frame []byte) error) (done Saved, err error) {
	now := w.clock()
	state := savedState{Now: now - w.origin, Bumps: w.tags.Bumps()}
	if w.tier != nil {
		state.Disk = w.tier.Close(ctx)
	}
	for i := range w.shards {
		w.shards[i].addTo(&state, now)
	}
	var head bytes.Buffer
	if err := gob.NewEncoder(&head).Encode(&state); err != nil {
		return done, err
	}
	err = write(head.Bytes())
	var frame []byte
	flush := func() bool {
		err, frame, done.Cut = write(frame), frame[:0], ctx.Err() != nil
		return err == nil && !done.Cut
	}
	more := err == nil
	for i := 0; more && i < len(state.Shards) && len(state.Disk.Files) > 0; i++ {
		s := &w.shards[state.Shards[i].ID]
		s.bucket.mu.Lock()
		frame, done.Rows = s.store.rows.Append(frame), done.Rows+s.store.rows.Len()
		s.bucket.mu.Unlock()
		more = flush()
	}
	addValues := func(guarded, fetched bool) {
		for i := 0; more && i < len(w.buckets); i++ {
			b := &w.buckets[i]
			b.mu.Lock()
			b.mu.part.Each(now, func(key []byte, it memory.Item) bool {
				if it.Fetched != fetched {
					return true
				}
				s := w.shardOf(shard.Hash(key))
				if isGuarded(key, rules) != guarded {
					return true
				}
				if r, ok := w.export(s, key, &it); ok {
					frame = r.append(frame, w.origin)
					done.Values++
				}
				if len(frame) >= savedFrameBytes {
					b.mu.Unlock() // nothing changes the store after Stop
					more = flush()
					b.mu.Lock()
				}
				return more
			})
			b.mu.Unlock()
		}
	}
	addValues(true, true)
	addValues(true, false)
	if more && len(frame) > 0 {
		more = flush()
	}
	more = more && flush() // the empty frame
	addValues(false, true)
	addValues(false, false)
	if more {
		err = write(frame)
	}
	return done, err
}

// Rules says which keys a follower invalidates.
type Rules interface {
	Covers(key []byte) bool  // a rule names the key
	Follows(key []byte) bool // the key has a followed prefix
}

// isGuarded reports whether a follower invalidates a value after a stop, or whether such values depend on it. A client that repeats its
// failed invalidations does not count, because its program may stop together with the node.
func isGuarded(key []byte, rules Rules) bool {
	return reserved.NamesDatabase(string(key)) || rules.Follows(key) && (reserved.IsInternal(key) || rules.Covers(key))
}

// addTo adds an open shard to the state, and removes the values that its intents hide. The notes in the log stand for the intents
// themselves. A shard that waits for a delayed flush is left out.
func (s *localShard) addTo(state *savedState, now int64) {
	s.bucket.mu.Lock()
	defer s.bucket.mu.Unlock()
	if !s.open {
		return
	}
	h := s.table.HandOver(now)
	if h.FlushIn != 0 {
		return
	}
	for _, writer := range h.Writers {
		s.store.Delete(writer.Hash, writer.Key)
	}
	for _, writer := range h.TagWriters {
		state.Written = append(state.Written, writer.Key)
	}
	var prefixes lease.PrefixFloors
	if s.store.rows.Len() > 0 { // of the values in memory, the void ones are not saved
		prefixes = s.table.PrefixFloors()
	}
	state.Shards = append(state.Shards, savedShard{
		ID: s.id, Epoch: shard.Epoch(s.tokens.Epoch()), Floor: max(s.floor(), prefixes.Highest()),
		Prefixes: prefixes, Others: s.floor(), History: s.table.History(),
	})
}

// Load starts the tier, and loads what a former process of this node, in this cluster, began to save age ago. read returns its
// frames, and then io.EOF; nil has none. Call Load once, before the first session. After an error the values so far stay.
//
// With onlyGuarded, it drops the other values, and all rows of the tier. Whether the values of a shard are used is decided when it opens: see adoptKept.
func (w *Owner) Load(read func() ([]byte, error), age time.Duration, onlyGuarded bool) (values int, err error) {
	savedAt := w.clock() - int64(age) // first: the time that reading takes must not be added to the values' lives
	next := func() (frame []byte) {
		if err == nil {
			frame, err = read()
		}
		return frame
	}
	if read == nil {
		err = io.EOF
	}
	var state savedState
	if head := next(); err == nil {
		state, err = w.loadState(head, savedAt)
	}
	indexes := state.Shards
	if len(state.Disk.Files) == 0 {
		indexes = nil
	}
	if onlyGuarded {
		for range indexes {
			next()
		}
		indexes, state.Disk = nil, disk.Contents{}
	}
	if w.tier != nil {
		w.tier.Start(tierUser{w}, state.Disk, func() {
			for ; len(indexes) > 0; indexes = indexes[1:] {
				s, frame := &w.shards[indexes[0].ID], next()
				s.bucket.mu.Lock()
				s.store.rows.Restore(frame)
				s.bucket.mu.Unlock()
			}
		})
	}
	for range indexes { // the rows are gone
		next()
	}
	for frame := next(); err == nil && !(onlyGuarded && len(frame) == 0); frame = next() {
		values += w.loadValues(frame, savedAt)
	}
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return values, err
}

// decodeState decodes the saved state of the shards. It also reads the first format, which has the hashes of tags without a key. Its
// bumps count as forgotten, which voids the tagged rows that are older than the last bump.
func decodeState(frame []byte) (state savedState, err error) {
	if err = gob.NewDecoder(bytes.NewReader(frame)).Decode(&state); err == nil {
		return state, nil
	}
	var first struct {
		Now     int64
		Shards  []savedShard
		Bumps   struct{ Last uint64 }
		Written [][]byte
		Disk    disk.Contents
	}
	if gob.NewDecoder(bytes.NewReader(frame)).Decode(&first) != nil {
		return savedState{}, err
	}
	return savedState{first.Now, first.Shards, lease.Bumps{Last: first.Bumps.Last}, first.Written, first.Disk}, nil
}

func (w *Owner) loadState(frame []byte, savedAt int64) (state savedState, err error) {
	if state, err = decodeState(frame); err != nil {
		return savedState{}, err
	}
	known := make(map[string]string) // most prefixes are in all shards
	for _, saved := range state.Shards {
		for i := range saved.Prefixes {
			p := &saved.Prefixes[i]
			p.Prefix = cmp.Or(known[p.Prefix], p.Prefix)
			known[p.Prefix] = p.Prefix
		}
		if int(saved.ID) >= len(w.shards) {
			return savedState{}, fmt.Errorf("there is no shard %d", saved.ID)
		}
		if len(saved.Prefixes) > 0 {
			saved.Floor = saved.Others
		}
		s := &w.shards[saved.ID]
		s.bucket.mu.Lock()
		s.kept = kept{epoch: saved.Epoch, floor: saved.Floor, prefixFloors: saved.Prefixes, history: saved.History}
		w.weigh(s)
		s.bucket.mu.Unlock()
	}
	w.origin = savedAt - state.Now
	w.sweep.Lock() // another node may already send `lt`
	defer w.sweep.Unlock()
	w.tags.Restore(state.Bumps)
	for _, tag := range state.Written {
		w.tags.Bump(tag)
	}
	w.sweep.done = 1 // no void item is loaded
	return state, nil
}

func (w *Owner) loadValues(frame []byte, savedAt int64) (loaded int) {
	now := w.clock()
	var r record
	for rest, ok := r.read(frame, w.origin); ok; rest, ok = r.read(rest, w.origin) {
		// With less memory than before, values go on to the tier. A disk that hangs switches that off.
		for w.tier.Busy() {
			time.Sleep(time.Millisecond)
		}
		r.roundStoredUp(savedAt)
		hash := shard.Hash(r.key)
		s := w.shardOf(hash)
		s.bucket.mu.Lock()
		if w.valid(s, &r, now) && s.store.restore(hash, &r, now, r.Fetched) {
			loaded++
		}
		s.bucket.mu.Unlock()
	}
	return loaded
}
