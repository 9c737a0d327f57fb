package lease

import "cmp"

// costlyFor is how long the doubt of a key counts as costly after a reader has met it.
const costlyFor = 300 * second

// noteReader records that a reader got no value because the key is in doubt. e may be nil.
func (e *entry) noteReader(now int64) {
	if e != nil && len(e.doubts) > 0 {
		e.costsUntil = now + costlyFor
	}
}

// DoubtSince returns when the oldest doubt of a key, a tag or the shard began, and when the oldest costly one did; now if there is
// none. opened is when the shard was opened.
//
// The doubt of a shard is always costly. Readers meet that of a tag through the keys that join it, and writers when such doubts leave
// no room.
func (t *Table) DoubtSince(now, opened int64) (oldest, costly int64) {
	oldest, costly = now, now
	note := func(since int64, isCostly bool) {
		oldest = min(oldest, since)
		if isCostly {
			costly = min(costly, since)
		}
	}
	if t.doubtBelow != 0 {
		note(cmp.Or(t.foldedDoubt, opened), true)
	}
	if t.history.Unfenced {
		note(t.times.changed, true)
	}
	for _, e := range t.doubted {
		note(e.doubts[0].deadline, now < e.costsUntil)
	}
	for i := range t.tagIntents {
		note(t.tagIntents[i].deadline, len(t.tagIntents) >= t.roomForTags())
	}
	return oldest, costly
}
