package durable

import (
	"math/bits"

	"github.com/leasecache/leasecache/shard"
)

// A batch is the receiver's session (u64), and then sections. Each follows its length (u32):
//
//	shard (u32) · the owner's epoch (u32) · the replica's id (u64) · Declaration.Changes (u64) · records
//
// The reply has a byte with the receiver's state, and for each section a byte that is 1 if it was taken and is on the disk.
const (
	batchHead   = 8
	sectionHead = 24
	batchBytes  = 60 << 10 // one more record of any size still fits into a call
)

// The bits of a receiver's state.
const (
	isCrowded = 1 << iota
	isStuck   // its disk
	isStalled // its journal has no space for writes until a compaction has finished
	// isExhausted means that its journal has no space for writes, and cannot be compacted.
	isExhausted

	// The remaining four bits say by how much the receiver's disk is too small: n means at most 2ⁿ MiB,
	// and 0 that it is large enough. The largest n stands for any greater amount too.
	shortfallShift   = iota
	maxShortfallCode = 15
)

func encodeShortfall(bytes int64) byte {
	if bytes == 0 {
		return 0
	}
	code := max(bits.Len64(uint64(bytes-1)/mebibyte), 1)
	return byte(min(code, maxShortfallCode)) << shortfallShift
}

func decodeShortfall(state byte) int64 {
	if code := state >> shortfallShift; code > 0 {
		return mebibyte << code
	}
	return 0
}

// appendSection appends as many records as fit, and sets p.keys. The shard is locked.
func (p *part) appendSection(b []byte, now int64) []byte {
	s, start := p.shard, len(b)
	b = little.AppendUint32(b, 0)
	b = little.AppendUint32(b, uint32(s.number))
	b = little.AppendUint32(b, uint32(s.epoch))
	b = little.AppendUint64(b, p.id)
	b = little.AppendUint64(b, s.declared.Changes)
	keys := p.pending()
	for p.keys, p.heads = 0, false; p.keys < len(keys) && len(b) < batchBytes; p.keys++ {
		key := keys[p.keys]
		if !s.Covers(key) { // its prefix was removed, or a tenure has begun
			continue
		}
		switch r := s.record(key); {
		case r == nil:
			b = appendDeletion(b, key)
		case p.needsOnlyHead(r):
			b, p.heads = r.appendHead(b, now), true
		default:
			b = r.appendTo(b, now)
		}
	}
	if !p.fills {
		s.composed = max(s.composed, p.confirmed+uint64(p.keys))
	}
	little.PutUint32(b[start:], uint32(len(b)-start-4))
	return b
}

// needsOnlyHead reports whether the receiver has the bytes of a record. It must have confirmed the last change that wrote them:
//
//	1 A touch waits for its batch. 2 A set follows. 3 The batch has the touch, and the head of the set. 4 The owner dies.
//
// After a refusal it gets whole records, because its copy may have expired. Small ones are not worth that second batch.
func (p *part) needsOnlyHead(r record) bool {
	return p.awaited && p.refusals == 0 && r.isLarge() && r.written() <= p.confirmed
}

// Receive applies a batch from an owner, and passes the result to reply, which must not block. The result is empty if the batch is
// malformed, or for another session.
func (d *Store) Receive(batch []byte, reply func(result []byte)) {
	result, wait := d.receive(batch)
	if len(wait) == 0 {
		reply(result)
		return
	}
	wait.Then(func(synced bool) {
		if !synced {
			clear(result)
			result[0] = d.state()
		}
		reply(result)
	})
}

func (d *Store) receive(batch []byte) (result []byte, wait Wait) {
	if len(batch) < batchHead || little.Uint64(batch) != d.session.Load() {
		return nil, nil
	}
	now, result := d.Clock(), make([]byte, 1, 64)
	for batch = batch[batchHead:]; len(batch) > 0; {
		section, rest, ok := cutBlock(batch)
		if !ok || len(section) < sectionHead || uint64(little.Uint32(section)) >= uint64(len(d.shards)) {
			return nil, nil
		}
		taken := d.shards[little.Uint32(section)].receive(section, now, &wait)
		result, batch = append(result, bit(1, taken)), rest
	}
	result[0] = d.state()
	return result, wait
}

// state returns the byte that tells an owner what this node can take as a receiver.
func (d *Store) state() byte {
	budget, shortfall := d.volume.budget.Load(), d.volume.shortfall()
	return bit(isCrowded, d.room.crowded() || shortfall > 0) | bit(isStuck, d.journal.isStuck()) |
		bit(isStalled, budget.Stalled()) | bit(isExhausted, budget.Exhausted()) | encodeShortfall(shortfall)
}

// receive applies one shard's section of a batch to its backup, and reports whether it has done so. It does not need a role, because
// the owner's state may be ahead. It refuses a former owner:
//
//	1 A's batch with k is delayed. 2 B takes over, deletes k, and hands the shard to C. 3 The batch arrives. 4 C dies.
func (s *Shard) receive(section []byte, now int64, wait *Wait) bool {
	epoch := shard.Epoch(little.Uint32(section[4:]))
	id := little.Uint64(section[8:])
	declared := little.Uint64(section[16:])
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.owns || epoch <= s.epoch || id < s.id || declared != s.declared.Changes || s.store.isStopped() {
		return false
	}
	records := section[sectionHead:]
	if s.store.journal.isStuck() && (len(records) > 0 || id != s.id || s.firstUnsynced() != 0) {
		return false
	}
	s.relabel(id)
	isWhole := s.apply(records, now)
	if len(records) > 0 {
		s.changes++
		s.awaitSync(s.changes)
	}
	wait.AddShard(s)
	return isWhole
}
