package follow

import "cmp"

// batch is what a stretch of the log invalidates.
type batch struct {
	commits  []Commit
	keys     []string
	tags     []string
	tagged   []string // the prefixes of their values
	prefixes []string
	reasons  []string // for the flush of the prefixes; without any it is not logged
	beat     *Beat    // the last heartbeat
	waits    []string // the nonces of programs that wait for it

	waitsForCatalog bool
}

// These limit the memory. When the queue is full, the server waits.
const (
	batchSize  = 128  // names from the decoder
	maxBatches = 512  // in the queue
	roundSize  = 4096 // names that are invalidated together
)

func (b *batch) size() int { return len(b.commits) + len(b.keys) + len(b.tags) + len(b.waits) }

func (b *batch) flush(reason string, prefixes []string) {
	if len(prefixes) == 0 {
		return
	}
	b.prefixes = distinct(append(b.prefixes, prefixes...))
	if reason != "" {
		b.reasons = distinct(append(b.reasons, reason))
	}
}

func (b *batch) merge(next batch) {
	b.commits, b.keys, b.beat = append(b.commits, next.commits...), append(b.keys, next.keys...), cmp.Or(next.beat, b.beat)
	b.tags, b.tagged = append(b.tags, next.tags...), distinct(append(b.tagged, next.tagged...))
	b.waits, b.waitsForCatalog = append(b.waits, next.waits...), b.waitsForCatalog || next.waitsForCatalog
	b.prefixes, b.reasons = distinct(append(b.prefixes, next.prefixes...)), distinct(append(b.reasons, next.reasons...))
}

// hasFewKeysOnly reports whether it is cheap to invalidate the batch once more.
func (b *batch) hasFewKeysOnly() bool {
	changesCatalog := b.beat != nil && len(b.beat.flushes.keys) > 0
	return len(b.keys) <= batchSize && len(b.tags)+len(b.prefixes) == 0 && !changesCatalog
}

func (b *batch) isEmpty() bool { return b.size()+len(b.prefixes) == 0 && b.beat == nil }
