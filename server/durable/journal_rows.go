package durable

import (
	"cmp"
	"encoding/binary"
	"encoding/json"
	"time"

	"github.com/leasecache/leasecache/shard"
)

// The rows of the journal:
//
//	shard (u32, big-endian)        the id of the values (u64) · the declaration as JSON
//	shard (u32, big-endian) · key  the record, with its times by the wall clock
const rowHead = 4

// rowSize returns about how many bytes a record takes in the journal. The key is stored twice, because
// the record repeats it.
func (r record) rowSize() int64 {
	const perRow = 64
	return int64(len(r.value()) + 2*len(r.key()) + perRow)
}

// fileLimit returns how many bytes the journal's files may take before they are rewritten. That is
// twice the values, unless the values are so small that their rows alone would exceed it.
func (d *Store) fileLimit() int64 {
	const slack = 16 << 20
	var valueBytes int64
	d.each(func(s *Shard) {
		for i := range s.spaces {
			valueBytes += s.spaces[i].valueBytes
		}
	})
	rowBytes := d.volume.rowBytes.Load()
	return max(2*valueBytes, rowBytes+rowBytes/8) + slack
}

// logging is the part of a Shard that the journal lacks.
type logging struct {
	unlogged []byte // keys, each after its length
	label    bool   // the id or the declaration
	rewrites bool   // all rows are to be replaced
	hasRows  bool   // the disk may have records
	queued   bool   // in journal.dirty

	// The first change that replies wait for, in unlogged and in the running commit; 0 if there is none.
	waiting, syncing uint64
}

// firstUnsynced returns the first change that replies wait for, or 0.
func (s *Shard) firstUnsynced() uint64 { return cmp.Or(s.syncing, s.waiting) }

// lacksDisk reports whether a reply that shows a change would wait for a disk that is stuck.
func (s *Shard) lacksDisk(change uint64) bool {
	return s.firstUnsynced() != 0 && change >= s.firstUnsynced() && s.store.journal.isStuck()
}

// log passes the present state of a key to the journal.
func (s *Shard) log(key []byte) {
	if s.store.journal.used.Load() {
		s.unlogged = append(append(s.unlogged, byte(len(key))), key...)
		s.enqueue()
	}
}

// awaitSync lets the replies that show a change, or a later one, wait for what was logged so far.
func (s *Shard) awaitSync(change uint64) {
	if s.queued && (s.waiting == 0 || change < s.waiting) {
		s.waiting = change
	}
}

// logLabel queues the shard's label for the journal. It needs no wait, because a label that the disk lacks has no values there.
func (s *Shard) logLabel() {
	if s.store.journal.used.Load() {
		s.label = true
		s.enqueue()
	}
}

func (s *Shard) enqueue() {
	if s.queued {
		return
	}
	j := &s.store.journal
	s.queued = true
	j.mu.Lock()
	j.dirty = append(j.dirty, s)
	j.mu.Unlock()
	signal(j.wake)
}

// commitBytes ends a commit after the shard that has reached it.
const commitBytes = 1 << 20

// journalWriter belongs to the goroutine of the journal.
type journalWriter struct {
	disk    Disk
	journal *journal
	volume  *volume

	dirty      []*Shard
	bytes      int   // of the next commit
	unmeasured int   // the bytes that were committed since the last call of measure
	committed  int64 // the part of volume.accepted that is known to be on the disk
	key, value []byte
}

// round commits the shards that have changed.
func (w *journalWriter) round() error {
	j := w.journal
	accepted := w.volume.accepted.Load()
	j.mu.Lock()
	done := j.next
	w.dirty, j.dirty, j.next = j.dirty, w.dirty[:0], make(chan struct{})
	j.mu.Unlock()
	for rest := w.dirty; len(rest) > 0; {
		j.busy.Store(1)
		n := 0
		for w.bytes = 0; n < len(rest) && w.bytes < commitBytes; n++ {
			w.add(rest[n])
		}
		if w.bytes > 0 { // otherwise the only changes are ends that may lag
			if err := w.disk.Commit(); err != nil {
				return err
			}
		}
		for _, s := range rest[:n] {
			s.mu.Lock()
			s.syncing = 0
			s.release()
			s.mu.Unlock()
		}
		rest = rest[n:]
		if w.unmeasured += w.bytes; w.unmeasured >= commitBytes {
			w.measure()
		}
	}
	close(done)
	w.committed = accepted
	if w.volume.isLimiting() {
		w.measure()
	}
	return nil
}

// measure renews the budget of the volume.
//
// If the budget is overdrawn, measure blocks until the running compaction has made room, which looks
// like a slow disk to everybody else. That is the last resort, for writes that [Shard.AdmitWrite] did
// not hold back, such as the changes that another node has accepted for a backup here.
func (w *journalWriter) measure() {
	w.unmeasured = 0
	w.journal.busy.Store(1)
	for {
		budget := w.disk.Budget(w.volume.rowBytes.Load())
		w.volume.setBudget(budget, w.committed)
		if !budget.Overdrawn() {
			return
		}
		time.Sleep(stalledCheckEvery)
	}
}

func (w *journalWriter) add(s *Shard) {
	s.mu.Lock()
	defer s.mu.Unlock()
	w.key = binary.BigEndian.AppendUint32(w.key[:0], uint32(s.number))
	if s.rewrites && s.hasRows {
		w.disk.DeleteRange(w.key, binary.BigEndian.AppendUint32(nil, uint32(s.number)+1))
		s.hasRows, s.label = false, true
	}
	if s.label {
		declared, _ := json.Marshal(s.declared) // it has only numbers and strings
		w.set(append(little.AppendUint64(w.value[:0], s.id), declared...))
	}
	if epoch := s.store.wallEpoch(); s.rewrites {
		for i := range s.spaces {
			for r := range s.spaces[i].all() {
				w.addRecord(s, r, epoch)
			}
		}
	} else {
		for keys := s.unlogged; len(keys) > 0; keys = keys[1+int(keys[0]):] {
			w.addKey(s, keys[1:][:keys[0]], epoch)
		}
	}
	const keptBytes = 256 // of each shard's list
	s.unlogged = s.unlogged[:0]
	if cap(s.unlogged) > keptBytes {
		s.unlogged = nil
	}
	s.label, s.rewrites, s.queued = false, false, false
	s.syncing, s.waiting, s.composed = s.waiting, 0, s.changes
}

// addKey adds the present state of a key, unless the journal has it.
func (w *journalWriter) addKey(s *Shard, key []byte, epoch int64) {
	if !s.Covers(key) || s.record(key) == nil {
		w.key = append(w.key[:rowHead], key...)
		w.disk.Delete(w.key)
		w.bytes += len(w.key)
		return
	}
	if r := s.record(key); r[atBits]&bitLogged == 0 {
		w.addRecord(s, r, epoch)
	}
}

func (w *journalWriter) addRecord(s *Shard, r record, epoch int64) {
	w.key = append(w.key[:rowHead], r.key()...)
	w.set(r.appendTo(w.value[:0], epoch))
	r[atBits] = r[atBits]&^bitEndLags | bitLogged
	s.hasRows = true
}

func (w *journalWriter) set(value []byte) {
	w.disk.Set(w.key, value)
	w.bytes += len(w.key) + len(value)
	w.value = value
}

// wallEpoch returns what Clock would have shown at the wall clock's zero.
func (d *Store) wallEpoch() int64 { return d.Clock() - time.Now().UnixNano() }

// ReadJournal loads the values from the rows of the journal. Call it before UseJournal. read must visit the rows in their order. The
// values are used only if a role names their id.
func (d *Store) ReadJournal(read func(visit func(key, value []byte) error) error) error {
	epoch := d.wallEpoch()
	return read(func(key, value []byte) error {
		if len(key) < rowHead || uint64(binary.BigEndian.Uint32(key)) >= uint64(len(d.shards)) {
			return errMalformed
		}
		s := &d.shards[binary.BigEndian.Uint32(key)]
		s.mu.Lock()
		defer s.mu.Unlock()
		if len(key) == rowHead {
			return s.readLabel(value)
		}
		s.hasRows = true
		if !s.apply(value, epoch) || !s.Covers(key[rowHead:]) || s.record(key[rowHead:]) == nil {
			return errMalformed
		}
		s.record(key[rowHead:])[atBits] |= bitLogged
		return nil
	})
}

// readLabel restores a shard's id and declaration from its label. It leaves each shard with its own declaration, until the first
// Declare.
func (s *Shard) readLabel(row []byte) error {
	const idSize = 8
	declared := new(shard.Declaration)
	if len(row) < idSize || json.Unmarshal(row[idSize:], declared) != nil || len(declared.Since) != len(declared.Prefixes) {
		return errMalformed
	}
	s.declare(declared)
	s.id, s.loaded = little.Uint64(row), true
	if declared.Changes > s.store.Declared().Changes {
		s.store.declared.Store(declared)
	}
	return nil
}
