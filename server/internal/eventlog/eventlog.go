// Package eventlog remembers recent events in a fixed amount of memory.
//
// A node has a Ring for each bucket, guarded by the lock that a command holds anyway. So recording an event writes no memory that
// other buckets share, and the events of a key have the order in which they took effect.
package eventlog

import (
	"encoding/binary"
	"sync"
	"sync/atomic"

	"github.com/leasecache/leasecache/lease"
)

// Event is an entry of a Ring. Times are nanoseconds.
type Event struct {
	Kind   lease.EventKind
	Reason lease.Reason
	At     int64
	Took   int64
	TTL    int64 // of a fill or a store: 0 if it has expired at once, and -1 without a limit
	Token  lease.Token
	Key    []byte // or the tag
	Tags   []byte // as in a lease.Item
	By     string
}

// An entry is a head, and then key, tags and by. These are the offsets in the head.
const (
	offKind, offReason, offKeyLen, offByLen = 0, 1, 2, 3
	offTagsLen                              = 4
	offRound, offAt, offTook, offToken      = 6, 14, 22, 30
	offTTL                                  = 38
	headBytes                               = 46

	maxBy = 255

	// A block has room for the longest event, and is copied under the lock.
	minBlock, maxBlock = 2 << 10, 16 << 10
)

var order = binary.LittleEndian

// Ring keeps the newest events, in blocks. When all are full, it empties the oldest.
//
// Events have the number of the current round, which all rings share and only readers raise. A reader begins a new round and
// reads those before it, so one number is its place in all rings.
type Ring struct {
	round *atomic.Uint64
	last  int64  // time of the newest event
	head  []byte // the block that is being filled

	full      []block // block n is at n % len(full)
	filled    int     // blocks so far; the number of head
	blockSize int
	forgotten uint64 // no event of a later round was dropped
}

type block struct {
	entries []byte
	round   uint64 // when it became full
}

// NewRing returns a ring within so many bytes, or the smallest one. It takes them when it needs them.
func NewRing(bytes int, round *atomic.Uint64) Ring {
	size := minBlock
	for size < maxBlock && size*16 <= bytes {
		size *= 2
	}
	return Ring{round: round, blockSize: size, full: make([]block, max(1, bytes/size-1))}
}

// Add copies an event. The caller holds the ring's lock. Times never fall, although commands read the clock before they
// get that lock.
func (r *Ring) Add(e *Event) {
	by := e.By[:min(len(e.By), maxBy)]
	size := headBytes + len(e.Key) + len(e.Tags) + len(by)
	if cap(r.head)-len(r.head) < size {
		r.nextBlock()
	}
	r.last = max(r.last, e.At)
	at := len(r.head)
	r.head = r.head[:at+size]
	h, b := (*[headBytes]byte)(r.head[at:]), r.head[at+headBytes:]
	h[offKind], h[offReason], h[offKeyLen], h[offByLen] = byte(e.Kind), byte(e.Reason), byte(len(e.Key)), byte(len(by))
	order.PutUint16(h[offTagsLen:], uint16(len(e.Tags)))
	order.PutUint64(h[offRound:], r.round.Load())
	order.PutUint64(h[offAt:], uint64(r.last))
	order.PutUint64(h[offTook:], uint64(e.Took))
	order.PutUint64(h[offToken:], uint64(e.Token))
	order.PutUint64(h[offTTL:], uint64(e.TTL))
	n := copy(b, e.Key)
	if len(e.Tags) > 0 {
		n += copy(b[n:], e.Tags)
	}
	copy(b[n:], by)
}

func (r *Ring) nextBlock() {
	if r.head != nil {
		place := &r.full[r.filled%len(r.full)]
		oldest := *place
		*place = block{r.head, r.round.Load()}
		r.head, r.forgotten = oldest.entries[:0], oldest.round
		r.filled++
	}
	if r.head == nil {
		r.head = make([]byte, 0, r.blockSize)
	}
}

// Query selects the events of the rounds from From up to, but without, To.
type Query struct {
	From, To uint64
	Match    func(key []byte) bool
}

// Read calls f for the selected events, the oldest first, and reports whether some may have been dropped. It holds the
// ring's lock only to copy a block. f must not keep the slices.
func (r *Ring) Read(lock sync.Locker, q Query, f func(Event)) (lost bool) {
	var entries []byte
	lock.Lock()
	newest := r.filled
	lock.Unlock()
	for n := 0; n <= newest; n++ {
		lock.Lock()
		if oldest := r.filled - len(r.full); n < oldest {
			n, lost = oldest, lost || r.forgotten >= q.From
		}
		entries = entries[:0]
		if n == r.filled {
			entries = append(entries, r.head...)
		} else if b := r.full[n%len(r.full)]; b.round >= q.From {
			entries = append(entries, b.entries...)
		}
		lock.Unlock()
		q.scan(entries, f)
	}
	return lost
}

func (q Query) scan(b []byte, f func(Event)) {
	for len(b) > 0 {
		tags := headBytes + int(b[offKeyLen])
		by := tags + int(order.Uint16(b[offTagsLen:]))
		end := by + int(b[offByLen])
		if round := order.Uint64(b[offRound:]); round >= q.From && round < q.To && q.Match(b[headBytes:tags]) {
			f(Event{
				Kind: lease.EventKind(b[offKind]), Reason: lease.Reason(b[offReason]),
				At: int64(order.Uint64(b[offAt:])), Took: int64(order.Uint64(b[offTook:])), Token: lease.Token(order.Uint64(b[offToken:])),
				Key: b[headBytes:tags], Tags: b[tags:by], By: string(b[by:end]), TTL: int64(order.Uint64(b[offTTL:])),
			})
		}
		b = b[end:]
	}
}
