package lease

// The doubt of a whole shard does not stop plain commands. It lasts until somebody fences the source, which plain
// clients cannot do, and most of their keys, such as sessions, have no writer with intents at all.
//
// Two flushes keep their values apart from those that were filled under a lease. The first plain store under the doubt
// flushes the shard, because plain reads see its values from then on. Without that flush:
//
//	1 k holds v0. 2 The shard comes into doubt, which hides v0. 3 W commits v1. 4 Another key is stored. 5 `get k` hits v0.
//
// The fence that ends the doubt flushes again, because readers with leases see the values from then on. Without that flush:
//
//	1 W's intent is lost in a crash. 2 A plain client stores v0. 3 W commits v1. 4 The fence. 5 `lg k` hits v0.
//
// The second flush also rejects the fill that has reported the fence, which costs one miss.

// PlainInDoubt reports whether the shard's values were stored under its doubt. They must not go to another owner or
// process, which would not flush them at the fence.
func (t *Table) PlainInDoubt() bool { return t.plainInDoubt }

// doubtHides reports whether the shard's doubt hides its values from plain commands.
func (t *Table) doubtHides() bool { return t.doubtBelow != 0 && !t.plainInDoubt }

// admitPlain comes before a plain store of a key, and returns the key's entry e, which a flush may have removed.
func (t *Table) admitPlain(now int64, e *entry, key []byte) *entry {
	if t.history.Unfenced {
		t.history.HasPlain = true
	}
	if !t.doubtHides() {
		return e
	}
	t.plainInDoubt = true
	t.voidAll(now)
	return t.find(key)
}

// endShardDoubt follows a fence above the shard's doubt.
func (t *Table) endShardDoubt(now int64) {
	t.doubtBelow = 0
	if t.plainInDoubt {
		t.plainInDoubt = false
		t.voidAll(now)
	}
}
