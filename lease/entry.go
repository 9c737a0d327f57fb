package lease

// heldLease is the lease of a key. A zero token means that there is none.
type heldLease struct {
	token    Token
	by       string // the holder, as in Read.By
	lastBump uint64 // the newest tag bump at the grant
	granted  int64
	deadline int64
	doubt    bool // granted in doubt: only a fill after a fence is accepted, even if the doubt has ended since
	refresh  bool // granted beside a value
}

// entry is the lease state of one key. It exists only while there is some.
type entry struct {
	hash uint64
	key  []byte

	lease      heldLease
	stub       stub  // a lease that meta readers see as an empty value
	void       Token // newest event that voided a lease, while that is remembered
	voidUntil  int64
	intents    []intent // open ones, in the order they began
	hidden     Token    // version of the value that the only intent hides, for Restore; 0: none
	doubts     []intent // expired fenced ones, in the order they expired
	costsUntil int64    // until when the doubts count as costly, because a reader has met them
	waiters    *waiters // nil before the first one

	due    int64 // when something here expires next; 0 is never
	heapAt int   // place in Table.due; -1 is none

	prev, next *entry // in Table.leased
	listed     bool
	counted    bool // in Stats.Leases
}

// leasedBy reports whether the token is that of the key's lease. e may be nil.
func (e *entry) leasedBy(token Token) bool { return e != nil && token != 0 && e.lease.token == token }

func (e *entry) newestDoubt() Token {
	var newest Token
	for i := range e.doubts {
		newest = max(newest, e.doubts[i].token)
	}
	return newest
}

// nextDue returns when something of the entry expires next.
func (e *entry) nextDue(linger int64) int64 {
	due := int64(0)
	at := func(when int64) {
		if due == 0 || when < due {
			due = when
		}
	}
	if e.lease.token != 0 {
		if e.counted || e.waiters.len() > 0 {
			at(e.lease.deadline)
		} else {
			at(e.lease.deadline + linger)
		}
	}
	if e.void != 0 {
		at(e.voidUntil)
	}
	for i := range e.intents {
		at(e.intents[i].deadline)
	}
	if e.waiters.len() > 0 {
		at(e.waiters.due[0].deadline)
	}
	return due
}

// entryList is an intrusive list of entries.
type entryList struct {
	head, tail *entry
	len        int
}

// pushBack moves an entry to the end of the list, or adds it there.
func (l *entryList) pushBack(e *entry) {
	l.remove(e)
	e.prev, e.listed = l.tail, true
	if l.tail != nil {
		l.tail.next = e
	} else {
		l.head = e
	}
	l.tail = e
	l.len++
}

func (l *entryList) remove(e *entry) {
	if !e.listed {
		return
	}
	if e.prev != nil {
		e.prev.next = e.next
	} else {
		l.head = e.next
	}
	if e.next != nil {
		e.next.prev = e.prev
	} else {
		l.tail = e.prev
	}
	e.prev, e.next, e.listed = nil, nil, false
	l.len--
}

// dueHeap orders entries by their due time. Each entry has its index in the heap, so
// that it can be moved or removed.
type dueHeap []*entry

// fix moves an entry to the place of its due time, or removes it if it has none.
func (h *dueHeap) fix(e *entry) {
	if e.due == 0 {
		h.remove(e)
		return
	}
	if e.heapAt < 0 {
		e.heapAt = len(*h)
		*h = append(*h, e)
	}
	h.up(e.heapAt)
	h.down(e.heapAt)
}

func (h *dueHeap) remove(e *entry) {
	i := e.heapAt
	if i < 0 {
		return
	}
	last := len(*h) - 1
	h.swap(i, last)
	(*h)[last] = nil
	*h = (*h)[:last]
	e.heapAt = -1
	if i < last {
		moved := (*h)[i]
		h.up(i)
		h.down(moved.heapAt)
	}
}

func (h dueHeap) swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].heapAt, h[j].heapAt = i, j
}

func (h dueHeap) up(i int) {
	for i > 0 {
		parent := (i - 1) / 2
		if h[parent].due <= h[i].due {
			return
		}
		h.swap(i, parent)
		i = parent
	}
}

func (h dueHeap) down(i int) {
	for {
		least := i
		for c := 2*i + 1; c <= 2*i+2 && c < len(h); c++ {
			if h[c].due < h[least].due {
				least = c
			}
		}
		if least == i {
			return
		}
		h.swap(i, least)
		i = least
	}
}
