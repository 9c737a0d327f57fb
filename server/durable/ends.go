package durable

import (
	"errors"
	"io"
	"math/bits"

	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/shard"
)

// A row of the journal has a value together with its end, so each extension of a life would write the whole value again. Instead,
// the end of a large value may lag there by less than a tenth of its TTL. Memory and the backup have the exact end, and
// a clean stop saves it. Small values, such as locks and counters, never lag.

// lagDivisor divides a TTL, and gives the most by which its end may lag.
const lagDivisor = 10

// changeHead gives a record a new head. It keeps bitLogged if the journal may do without that change.
func (s *Shard) changeHead(r record, it *lease.Item, now int64) {
	before, formerEnd := r.item(), r.end()
	flags := r[atBits] & (bitLogged | bitEndLags)
	s.writeHead(r, it)
	onlyEndChanges := it.Version == before.Version && it.CAS == before.CAS && it.Flags == before.Flags && it.Marked == before.Marked
	if flags&bitLogged == 0 || !r.isLarge() || !onlyEndChanges || !isSmallExtension(r.key(), formerEnd, r.end(), now) {
		return
	}
	r[atBits] |= flags | bit(bitEndLags, r.end() != formerEnd)
}

// acceptHead charges a record to the disk budget if its new head makes the journal write it again.
func (s *Shard) acceptHead(r record) {
	if r != nil && r[atBits]&bitLogged == 0 {
		s.store.volume.accept(r.rowSize())
	}
}

// isSmallExtension reports whether a new end is no earlier than the former one, and in the same period. A period is the largest
// power of two within the permitted lag. So many small extensions cannot add up to more, and nobody has to remember the end in the
// journal. Each key has its own periods, or all sessions would be written at the same moment.
func isSmallExtension(key []byte, from, to, now int64) bool {
	if to < from || from <= now {
		return false
	}
	period := uint64(1) << bits.Len64(uint64((to-now)/lagDivisor)>>1)
	offset := shard.Hash(key) % period
	return (uint64(from)+offset)/period == (uint64(to)+offset)/period
}

// EndsLag reports whether SaveEnds has something to write.
func (d *Store) EndsLag() (lags bool) {
	_ = d.SaveEnds(func([]byte) error {
		lags = true
		return io.EOF // one frame is enough
	})
	return lags
}

// SaveEnds writes the exact ends that the journal lacks, after AwaitJournal has succeeded. There is a frame for each shard with such
// values: its number (u32), and the heads of their records, with times by the wall clock.
func (d *Store) SaveEnds(write func(frame []byte) error) (err error) {
	epoch := d.wallEpoch()
	var frame []byte
	d.each(func(s *Shard) {
		if err != nil {
			return
		}
		frame = little.AppendUint32(frame[:0], uint32(s.number))
		for i := range s.spaces {
			for r := range s.spaces[i].all() {
				if r[atBits]&bitEndLags != 0 {
					frame = r.appendHead(frame, epoch)
				}
			}
		}
		if len(frame) > 4 {
			err = write(frame)
		}
	})
	return err
}

// LoadEnds restores the expiry times from the frames of SaveEnds, until io.EOF. Call it after ReadJournal. No process may have changed
// the journal since they were saved.
func (d *Store) LoadEnds(read func() ([]byte, error)) error {
	epoch := d.wallEpoch()
	for {
		frame, err := read()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if len(frame) < 4 || uint64(little.Uint32(frame)) >= uint64(len(d.shards)) {
			return errMalformed
		}
		if !d.shards[little.Uint32(frame)].loadEnds(frame[4:], epoch) {
			return errMalformed
		}
	}
}

// loadEnds clears bitLogged, so that the next extension is written. Otherwise the lags of several processes would add up.
func (s *Shard) loadEnds(heads []byte, epoch int64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for len(heads) > 0 {
		head, rest, ok := cutRecord(heads, epoch)
		if !ok || !s.Covers(head.key) || s.record(head.key) == nil {
			return false
		}
		r := s.record(head.key)
		s.writeHead(r, &head.item)
		r[atBits] |= bitEndLags
		heads = rest
	}
	return true
}
