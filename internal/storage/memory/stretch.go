package memory

// The index changes its size in place, a few entries at a time.
//
// To grow, the entry with the largest hash part below the frontier moves to its place in
// the larger table, and the frontier falls to it; then the next smaller one. Homes only
// move up, so an entry moves to slots whose entries have moved before. To shrink, the
// entry with the smallest hash part from the frontier on moves down, and the frontier
// rises above it.

const (
	// With growAt of 64 slots in use, a table grows by one slot in growBy. So 67 to 85 % of
	// its slots are used, and each new entry moves eight others on average.
	growAt, growBy = 54, 8
	// With shrinkAt of 64 slots in use, it shrinks: large records have replaced many small
	// ones.
	shrinkAt = 24
	// stepsPerPut is how many entries one call moves: enough that a table has grown before
	// the part that has not moved yet is much fuller.
	stepsPerPut = 32
	// emptyPerStep slots without an entry cost as much as an entry.
	emptyPerStep = 16
)

func (x *index) changing() bool { return x.low != x.high }

// wanted returns how many slots the table should have.
func (x *index) wanted() int {
	switch {
	case x.changing():
	case x.count >= x.high/64*growAt:
		return x.high + x.high/growBy
	case x.count < x.high/64*shrinkAt && x.high > x.least:
		if count := x.densestCount(); count < x.high/64*shrinkAt {
			return max(x.least, count*3/2)
		}
	}
	return x.high
}

// densestCount returns the number of entries, or the number that the table would have if it were as dense as its end. A walk
// that removes entries comes to the end last. In a table for the mere count, the entries there would find no place.
func (x *index) densestCount() int {
	const enoughEntries, mostSlots = 256, 1 << 14
	entries, slots := 0, 0
	for entries < enoughEntries && slots < min(x.high, mostSlots) {
		slots++
		if x.load(x.high-slots) != 0 {
			entries++
		}
	}
	byEnd := entries * x.high / slots
	if byEnd < x.count*5/4 { // that much is chance, and fits
		return x.count
	}
	return byEnd
}

// change starts to change the size of the table.
func (x *index) change(slots int) {
	if slots > x.high {
		x.high, x.frontier, x.shrinking = slots, 1<<x.bits, false
	} else if slots < x.high {
		x.low, x.frontier, x.shrinking = slots, 0, true
	}
}

// step moves about n entries, if the table is changing. It removes and returns those that
// find no place near enough to their homes.
func (x *index) step(n int) (lost []int) {
	switch {
	case !x.changing():
	case x.shrinking:
		lost = x.stepDown(n * emptyPerStep)
	default:
		lost = x.stepUp(n * emptyPerStep)
	}
	return lost
}

// stepUp grows the table. The gap that an entry leaves need not be closed: all entries
// behind it are at or behind their new homes, which are behind the gap.
func (x *index) stepUp(work int) (lost []int) {
	for slot := x.top(); ; slot-- {
		for ; slot >= 0 && work > 0 && x.load(slot) == 0; slot-- {
			work--
		}
		if slot < 0 {
			x.low, x.frontier = x.high, 1<<x.bits
			return lost
		}
		entry := x.load(slot)
		part := x.partIn(x.low, slot, entry)
		// Entries with the same hash part move together, so the frontier never parts them.
		if work <= 0 && (entry == 0 || part != x.frontier) {
			x.frontier = min(x.frontier, x.firstAt(x.low, slot+1))
			return lost
		}
		work -= emptyPerStep
		x.frontier = part
		if x.home(part) > slot {
			x.store(slot, 0)
			x.count--
			// Homes are rounded to slots, so in a dense part an entry can move further from
			// its home.
			if at, empty, crowd := x.place(part); crowd < 0 {
				x.put(at, empty, entry)
			} else {
				lost = append(lost, x.atOf(entry))
			}
		}
	}
}

// top returns a slot that divides the entries: those up to it are below the frontier, and
// those behind it are not.
func (x *index) top() int {
	for slot := int(x.frontier * uint64(x.low) >> x.bits); ; slot++ {
		if entry := x.load(slot); entry == 0 || x.partAt(slot, entry) >= x.frontier {
			return slot - 1
		}
	}
}

// firstAt returns the smallest hash part with its home at a slot or behind it.
func (x *index) firstAt(slots, slot int) uint64 {
	return (uint64(slot)<<x.bits + uint64(slots) - 1) / uint64(slots)
}

// firstBehind returns the smallest hash part with its home behind a slot.
func (x *index) firstBehind(slot int) uint64 {
	if part := x.firstAt(x.low, slot+1); part < x.frontier {
		return part
	}
	return max(x.frontier, x.firstAt(x.high, slot+1))
}

// stepDown shrinks the table. Entries that have moved may lie in front of those that have
// not. Each step skips them again, so it ends only after it has made progress.
func (x *index) stepDown(work int) (lost []int) {
	from := x.frontier
	slot := int(from * uint64(x.high) >> x.bits)
	for last := x.high + maxShift; slot <= last; {
		entry := x.load(slot)
		if work <= 0 {
			if entry == 0 || slot > 0 && x.load(slot-1) == 0 {
				// No entry with its home before this slot is left.
				x.frontier = max(x.frontier, x.firstAt(x.high, slot))
			}
			if x.frontier > from {
				return lost
			}
		}
		if entry == 0 {
			slot++
			work--
			continue
		}
		work -= emptyPerStep
		if part := x.partAt(slot, entry); part < x.frontier {
			slot++ // it has moved
		} else {
			lost = append(lost, x.lower(slot, part)...)
		}
	}
	x.high, x.frontier = x.low, 1<<x.bits
	return lost
}

// lower moves all entries with a hash part, of which slot has the first.
func (x *index) lower(slot int, part uint64) (lost []int) {
	var same [maxSameHash]uint64
	n := 0
	for {
		entry := x.load(slot)
		if entry == 0 || x.partAt(slot, entry) != part {
			break
		}
		same[n] = entry
		n++
		x.remove(slot, part)
	}
	x.frontier = part + 1
	for n--; n >= 0; n-- {
		at, empty, crowd := x.place(part)
		if crowd >= 0 {
			lost = append(lost, x.atOf(same[n]))
			continue
		}
		x.put(at, empty, same[n])
	}
	return lost
}
