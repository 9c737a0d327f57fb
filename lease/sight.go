package lease

// Sight says how plain commands see an item that the Store has.
type Sight uint8

const (
	Seen   Sight = iota
	Hidden       // the key is quarantined or in doubt; a stale copy; an item from before the shard was opened
	Gone         // voided by a tag or a flush, or an expired stale copy
)

// Sight classifies an item during a walk over the Store, without changing the Store.
// Call Advance(now) before the walk: it may reply to waiting readers, which reads the
// Store.
func (t *Table) Sight(now int64, key []byte, it *Item) Sight {
	t.tick(now)
	switch {
	case t.barred(t.settled(now, key), key, now):
		return Hidden
	case it.Version < t.since:
		return Hidden
	case t.isVoid(now, key, it):
		return Gone
	case it.StaleUntil != 0:
		return Hidden
	}
	return Seen
}
