package lease

// A database that loses commits begins another history. A reader names the history of its database by a sign, and a shard serves
// one history at a time. A new sign raises the shard's floor: the values and leases from before are void for all readers with leases.
//
//	1 R gets a lease under the sign A, and reads v2. 2 A failover loses v2. 3 A reader names B. 4 R's fill is rejected.
//
// Plain commands never look at the floor. A table cannot tell a copy of a row from a session or a lock, and those must stay.

const (
	// formerAfter is how long the readers of a history must be silent before the shard returns to the one before. Otherwise readers
	// that have not learnt of a failover yet, or whose old primary lives on, would void the new values again and again.
	formerAfter = 5 * second

	// A shard takes freeChanges new signs at once, and then one in each changeEvery. Each change may cost a fence, so a server whose
	// sign keeps changing would otherwise cause a fence in each shard every second.
	freeChanges = 4
	changeEvery = 30 * second
)

// History is what a shard knows about the history of its values. It moves and is saved with them.
type History struct {
	Sign   uint64 // 0 until a reader has named one
	Former uint64 // the sign before it, or 0
	Floor  Token  // taken at the last change

	// Fenced means that the shard has relied on a fence. The database may have lost that too:
	//
	//	1 W stalls, and is fenced. 2 A failover loses the fence. 3 R fills v0. 4 W commits v1.
	//
	// So after a change such a shard is Unfenced: it grants only doubt leases, until it is fenced at the floor or above.
	Fenced, Unfenced bool
}

// Refusal says why a shard does not take a sign. The letters are those of the protocol.
type Refusal byte

const (
	RefusedFormer   Refusal = 'f' // it is the former sign, and the present one is in use
	RefusedRight    Refusal = 'n' // the reader may not change the history
	RefusedUnsteady Refusal = 'u' // the history has changed too often
)

// historyTimes are not passed on, so a move or a restart begins them anew.
type historyTimes struct {
	named   int64 // when a reader has last named the sign
	changed int64
	paid    int64 // each change moves this time on by changeEvery
}

// History returns the history of the shard.
func (t *Table) History() History { return t.history }

// KeepHistory restores the history that another owner or process has served. Call it after Restart.
func (t *Table) KeepHistory(now int64, h History) {
	t.history = h
	t.times = historyTimes{named: now, changed: now}
}

// Name lets the shard serve the history with a sign, unless it must refuse. It reports whether it has raised the floor. The first
// sign of a shard keeps its values, so anybody may name that one.
func (t *Table) Name(now int64, sign uint64, mayChange bool) (changed bool, refusal Refusal) {
	h := &t.history
	switch {
	case t.serves(now, sign):
		return false, 0
	case h.Sign == 0:
		h.Sign = sign
		t.times.named = now
		return false, 0
	case sign == h.Former && now < t.times.named+formerAfter:
		return false, RefusedFormer
	case !mayChange:
		return false, RefusedRight
	case t.times.paid > now+(freeChanges-1)*changeEvery:
		return false, RefusedUnsteady
	}
	h.Former = h.Sign
	h.Sign = sign
	h.Floor = t.tokens.Next()
	h.Unfenced = h.Unfenced || h.Fenced || !t.Quiet(now) // the report of a lost fence may still be on its way
	t.times = historyTimes{named: now, changed: now, paid: max(t.times.paid, now) + changeEvery}
	t.reconsiderAll(now)
	return true, 0
}

// serves reports whether a reader with this sign may use the shard as it is. A reader without a sign always may.
func (t *Table) serves(now int64, sign uint64) bool {
	if sign == 0 {
		return true
	}
	if sign != t.history.Sign {
		return false
	}
	t.times.named = now
	return true
}

// noteFence records that a client has reported a fence at this token.
func (t *Table) noteFence(token Token) {
	h := &t.history
	h.Fenced = true
	h.Unfenced = h.Unfenced && token < h.Floor
}

// showsUnfenced reports whether a reader must treat the shard as in doubt, because the database may have lost its fence.
func (t *Table) showsUnfenced(q *Read) bool {
	return t.history.Unfenced && !q.AnyHistory
}

// OfFormerHistory reports whether readers with leases must not see an item. A move gives all items one new version, but keeps
// the version that clients see.
func (t *Table) OfFormerHistory(it *Item) bool {
	version := it.Version
	if version == t.since {
		version = min(version, Token(it.Shown()))
	}
	return version < t.history.Floor
}

// PlainLease is the further condition of Plain for a reader with leases. It leaves items that have moved to Lease.
func (t *Table) PlainLease(now int64, sign uint64) (since Token, ok bool) {
	if t.history.Floor != 0 {
		since = max(t.history.Floor, t.since+1)
	}
	return since, t.serves(now, sign) && !t.history.Unfenced
}
