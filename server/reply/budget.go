package reply

import "sync/atomic"

// Budget limits the memory that all connections keep together: incomplete requests, replies
// that wait, and parked reads. Each connection also has its own limits, but the sum of those
// would be many times the memory that the operator gave.
//
// The first few KiB of each connection are not counted, because the number of connections is
// limited.
type Budget struct {
	limit     int64
	used      atomic.Int64
	composing atomic.Int64 // see BeginBatch
	grown     func()

	// Contended is called again and again while some connection waits for room. It may be nil, and is set before the first wait.
	Contended func()

	line      chan struct{} // holds an element for the first of the waiters
	waiters   atomic.Int64
	ofWaiters atomic.Int64 // what they have of used
}

const (
	// FirstBuffer is the size of a connection's buffer before it has sent anything. It
	// is not counted.
	FirstBuffer = 4 << 10
	// KeepBuffer is the largest buffer that is kept while it is empty.
	KeepBuffer = 64 << 10

	// FullBatch is how many bytes of replies are composed before they are written.
	FullBatch = 256 << 10
	// LargestBatch is the largest buffer for batches that is used again. A value of the default maximum size fits behind a full batch.
	LargestBatch = 3 << 19
	// tightBatch replaces FullBatch when the budget is tight.
	tightBatch = 16 << 10

	// SlotCost is about the memory of a waiting reply, including a parked read.
	SlotCost = 1 << 10
)

// NewBudget returns a budget of limit bytes. grown is called when so much is kept that
// the heap grows for it; it must not block.
func NewBudget(limit int64, grown func()) *Budget {
	return &Budget{limit: limit, grown: grown, line: make(chan struct{}, 1)}
}

// Limit returns how many bytes may be kept.
func (b *Budget) Limit() int64 { return b.limit }

// Used returns how many bytes are kept.
func (b *Budget) Used() int64 { return b.used.Load() }

// Add counts n bytes, which may be negative, even if there is no room.
func (b *Budget) Add(n int) {
	if used := b.used.Add(int64(n)); n > 0 && used > b.limit/4 {
		b.grown()
	}
}

// Take counts n bytes more if there is room for them.
func (b *Budget) Take(n int) bool {
	used := b.used.Add(int64(n))
	if used > b.limit {
		b.used.Add(int64(-n))
		return false
	}
	if used > b.limit/4 {
		b.grown()
	}
	return true
}

// Spent reports whether there is no room.
func (b *Budget) Spent() bool { return b.used.Load() >= b.limit }

// Tight reports whether half of the budget is used. Then connections keep no spare buffers, and
// replies are written in smaller batches.
func (b *Budget) Tight() bool { return b.used.Load() >= b.limit/2 }

// MayGetTight reports whether memory may soon be tight. It also counts the batches that other goroutines are composing, as if each
// were full and ended with a value of this size. Then large values reserve their memory. Small ones go on as usual, because smaller
// batches would more than halve their rate.
func (b *Budget) MayGetTight(value int) bool {
	others := max(b.composing.Load()-1, 0)
	return b.used.Load()+others*int64(FullBatch+value) >= b.limit/2
}

// BeginBatch announces a batch of replies whose size is not known yet. Event loops are few and need not call it, but a
// connection's own goroutine does:
//
//	1: a hundred goroutines find the budget empty. 2: they wait for the lock of one large value. 3: each copies that value.
func (b *Budget) BeginBatch() { b.composing.Add(1) }

// EndBatch ends what BeginBatch has begun, once the replies of the batch are counted.
func (b *Budget) EndBatch() { b.composing.Add(-1) }

// Keep returns how large a buffer an idle connection may keep.
func (b *Budget) Keep() int {
	if b.Tight() {
		return FirstBuffer
	}
	return KeepBuffer
}

// Batch returns how many bytes of replies are composed before they are written.
func (b *Budget) Batch() int {
	if b.Tight() {
		return tightBatch
	}
	return FullBatch
}
