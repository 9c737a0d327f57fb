package lease

import "github.com/leasecache/leasecache/internal/test/mutants/mutant"

// The mutants of this package; `make mutants` runs them.
func _(t *Table, g *TagTable, e *entry, d, in *intent, it *Item, q *Read, sets *bumpSets, lastBump uint64, now, keepStale int64, i int,
	token Token, reason Reason, kind IntentKind, length int64, hash uint64, key, nonce, tags []byte, fenced bool, start Start, by Ends, h Handover,
	merged, one, other *tagIntent, previous, p, floor *PrefixFloor, history *History, version Token, mayChange bool,
) {
	// Followed keys.
	mutant.New("L23: a plain store fills a followed key").In((*Table).Put).Never(t.undoesStore(now, key))
	mutant.New("L23: an edit fills a followed key").In((*Table).edit).Never(t.undoesStore(now, key))

	// Intents.
	mutant.New("H1: an intent hands the lease on, then it is added").
		In((*Table).Begin).
		Skip(func() { t.voidLease(now, e, token) }).
		Before(t.tokens.Next(), func() {
			t.voidLease(now, e, t.tokens.Next())
			t.reconsider(now, e)
		})
	mutant.New("an intent voids no lease").In((*Table).Begin).Skip(t.voidLease)
	mutant.New("U3: a value is hidden beside another intent").In((*Table).hide).Always(len(e.intents) == 1)
	mutant.New("a value that must not return is left by an intent").In((*Table).hide).Skip(t.store.Delete)
	mutant.New("a commit leaves the value from before").In((*Table).End).Skip(t.dropHidden)
	mutant.New("an intent that expires leaves the value from before").In((*Table).expireIntents).Skip(t.dropHidden)
	mutant.New("U1: a nonce is not looked for").In((*Table).Begin).Never(len(nonce) > 0)
	mutant.New("B7: an empty nonce names an intent").In((*Table).End).Always(len(by.Nonce) > 0)
	mutant.New("R11: a nonce with other flags is accepted").In((*Table).Begin).Never(in.kind != kind || in.length != length)
	mutant.New("B7: the end of one intent ends all of the key").
		In((*Table).End).
		After(append(e.intents[:i], e.intents[i+1:]...), func() {
			t.intents -= len(e.intents)
			e.intents = e.intents[:0]
		})
	mutant.New("an end that names no intent does nothing").In((*Table).End).Skip(t.store.Delete).Skip(t.void)
	mutant.New("U4: a late end leaves the doubt lease").In((*Table).End).Skip(t.voidLease)
	mutant.New("a fenced intent that expires leaves no doubt").In((*Table).expireIntents).Never(in.kind == Fenced)
	mutant.New("R14: a bounded intent that expires leaves a doubt").In((*Table).expireIntents).Always(in.kind == Fenced)
	mutant.New("an intent hides nothing from readers").In((*Table).quarantinedUntil).Never(e != nil)

	// Doubt.
	mutant.New("H2: a fence clears every doubt of a key").In((*Table).Fence).Never(d.token >= token)
	mutant.New("H2: a fence clears the shard's doubt wherever it is").In((*Table).Fence).Always(token >= t.doubtBelow)
	mutant.New("C2: a doubt beyond the memory for doubts is dropped").In((*Table).addDoubt).Skip(t.doubtBelow)
	mutant.New("C2: folded doubts of other keys are dropped").In((*Table).fold).Skip(t.doubtBelow)
	mutant.New("H3: a doubt lease is filled without a fence").In((*Table).judge).Never(e.lease.doubt)
	mutant.New("H4: a new owner ignores the doubt").In(New).Replace(start.DoubtBelow, 0)
	mutant.New("H12: a new owner ignores that the shard is closed").In(New).Replace(start.ClosedUntil, 0)
	mutant.New("a doubt hides nothing from readers").In((*Table).decide).Never(t.inDoubt(e))
	mutant.New("a lease granted in doubt is a plain one").
		In((*Table).decide).
		Replace(t.grant(now, e, hash, key, q, true), t.grant(now, e, hash, key, q, false))
	mutant.New("a reader that cannot fence gets a lease in doubt").In((*Table).decide).Always(q.CanFence)
	mutant.New("a fill is accepted in doubt").In((*Table).judge).Never(t.inDoubt(e))

	// Fills and voids.
	mutant.New("a late fill is accepted after a newer grant").
		In((*Table).judge).
		Replace(token == e.lease.token, token == e.lease.token || token > e.void)
	mutant.New("a fill needs no lease").In((*Table).judge).Always(token == e.lease.token)
	mutant.New("H13: a fill of another epoch is accepted").In((*Table).judge).Never(token.Epoch() != t.Epoch())
	mutant.New("a fill is accepted under an intent").In((*Table).judge).Never(t.quarantinedUntil(e, now) > now)
	mutant.New("U10: a lease that was filled stays").
		In((*Table).Fill).
		Replace(t.endLease(now, e, token), t.endLease(now, e, map[bool]Token{false: token}[reason == Stored]))
	mutant.New("waiting readers do not learn of a fill").In((*Table).endLease).Skip(t.reconsider)
	mutant.New("A1: an invalidation does not void the lease").In((*Table).Invalidate).Replace(t.void(now, e), t.void(now, nil))
	mutant.New("a plain store does not void the lease").In((*Table).Put).Skip(t.voidLease)
	mutant.New("H16: a plain store is stored in doubt").In((*Table).Put).Never(t.barred(e, key, now))
	mutant.New("H16: a meta read gets a lease in doubt").In((*Table).readMeta).Never(t.inDoubt(e))
	mutant.New("a plain store that is rejected does nothing").In((*Table).Put).Skip(t.store.Delete).Skip(t.void)
	mutant.New("a plain delete does not void the lease").In((*Table).Delete).Skip(t.void)

	// Tags and flushes.
	mutant.New("A8: a fill ignores flushes").In((*Table).judge).Never(t.belowFloor(key, token))
	mutant.New("A12: a fill ignores tags").In((*Table).judge).Never(t.bumpedSince(e, token, tags))
	mutant.New("A12: tags are compared with the newest bump, not with the lease's").
		In((*Table).bumpedSince).
		Replace(t.tags.rejects(e.lease.lastBump, tags), t.tags.rejects(t.tags.Last(), tags))
	mutant.New("a hit ignores flushes").In((*Table).isVoid).Never(t.belowFloor(key, it.Version))
	mutant.New("merged prefixes get the older floor").
		In(PrefixFloors.limit).
		Replace(max(previous.Floor, p.Floor), min(previous.Floor, p.Floor))
	mutant.New("a merged prefix replaces newer floors").In(PrefixFloors.with).Replace(floor.Floor <= p.Floor, true)
	mutant.New("a hit ignores tags").In((*Table).isVoid).Never(t.tags.Void(it))
	mutant.New("H14: a fill ignores that a bump was forgotten").In((*TagTable).rejects).Never(lastBump < sets.floor)
	mutant.New("H14: bumps are forgotten before the sweep").In((*TagTable).SweepDue).Always(sets.older.len.Load() == 0)
	mutant.New("waiting readers do not learn of a flush").In((*Table).voidAll).Skip(t.reconsiderAll)

	// Intents on tags.
	mutant.New("H17: a fill is accepted under an intent on its tag").In((*Table).judge).Never(t.tagWritten(now, tags))
	mutant.New("H17: a fill is accepted while its tag is in doubt").In((*Table).judge).Never(t.tagInDoubt(now, tags))
	mutant.New("H17: a lease from before the fence fills with tags").In((*Table).judge).Never(t.readBeforeFence(token, tags, fenced))
	mutant.New("H17: a fence bars its own lease from filling with tags").In((*Table).readBeforeFence).Always(!fenced)
	mutant.New("H17: a fence clears newer doubts of tags").In((*Table).fenceTags).Never(in.token >= token)
	mutant.New("H17: a planned move forgets intents on tags").In((*Table).HandOver).Skip(h.TagWriters)
	mutant.New("H17: a shard with intents on tags is quiet").In((*Table).Quiet).Always(len(t.tagIntents) == 0)
	mutant.New("H17: a late writer ends the merged doubt of a tag").In((*Table).mergeTagDoubts).Skip(merged.nonce)
	mutant.New("H17: the merged doubt of a tag has the oldest token").In((*Table).mergeTagDoubts).Replace(max(merged.token, in.token), merged.token)
	mutant.New("H17: an open intent on a tag is merged into a doubt").In((*Table).mergeTagDoubts).Never(now < in.deadline)
	mutant.New("H17: doubts of different tags are merged").In((*Table).mergeTagDoubts).Always(one.tag == other.tag)
	mutant.New("a key does not join the intents on its tags").In((*Table).Fill).Skip(t.joinTag)
	mutant.New("a key stays in the intent on a tag after its end").In((*Table).EndTag).Skip(t.leaveTag)
	mutant.New("keys that joined an intent on a tag take all the room").In((*Table).joinTag).Always(t.intents < t.limits.Intents/2)
	mutant.New("keys that joined an intent on a tag put the shard in doubt").In((*Table).addDoubt).Never(in.ofTag)
	mutant.New("the memory for intents on tags has no limit").In((*Table).BeginTag).Never(len(t.tagIntents) >= t.roomForTags())

	// Histories.
	mutant.New("H19: a hit ignores the history").In((*Table).OfFormerHistory).Never(version < t.history.Floor)
	mutant.New("H19: a fill ignores the history").In((*Table).judge).Never(token < t.history.Floor)
	mutant.New("H19: a lease of a former history is extended").In((*Table).Extend).Never(token < t.history.Floor)
	mutant.New("readers wait for a lease of a former history").In((*Table).decide).Always(e.lease.token > t.history.Floor)
	mutant.New("waiting readers do not learn of a new history").In((*Table).Name).Skip(t.reconsiderAll)
	mutant.New("H20: a new history trusts the fences of the former").In((*Table).decide).Never(t.showsUnfenced(q))
	mutant.New("H20: a shard does not remember a fence for its next history").In((*Table).noteFence).Skip(history.Fenced)
	mutant.New("H20: the report of a lost fence opens the new history").In((*Table).noteFence).Never(token < history.Floor)
	mutant.New("H20: a new history ignores a fence that is not reported yet").In((*Table).Name).Always(t.Quiet(now))
	mutant.New("a former history returns at once").In((*Table).Name).Never(now < t.times.named+formerAfter)
	mutant.New("any reader changes the history").In((*Table).Name).Never(!mayChange)
	mutant.New("the history changes without a limit").In((*Table).Name).Never(t.times.paid > now+(freeChanges-1)*changeEvery)
	mutant.New("H20: a planned move forgets the history").In((*Table).TakeOver).Skip(t.KeepHistory)

	// Stale copies.
	mutant.New("a stale copy is kept of a value that doubt hides").In((*Table).dropValue).Never(t.inDoubt(e))
	mutant.New("a stale copy never expires").In((*Table).isVoid).Never(now >= it.StaleUntil)
	mutant.New("a stale copy outlives the value's own time").In((*Table).dropValue).Before(it.Expires != 0, func() { it.Expires = 0 })
	mutant.New("R18: every reader gets a stale copy").In((*Table).decide).Always(q.StaleOK)
	mutant.New("R18: plain commands get a stale copy").In((*Table).Get).Always(it.StaleUntil == 0)

	// Time, memory, epochs.
	mutant.New("a reader that hung up is given the lease").In((*Table).Cancel).Skip(t.dismiss).Before(t.dismiss, func() { t.stats.Parked-- })
	mutant.New("leases outlive a raise of the epoch").In((*Table).Raise).Skip(t.dropLease).Skip(e.void)
	mutant.New("a fence ignores intents that expired unseen").In((*Table).Fence).Skip(t.Advance)
	mutant.New("a few waiting readers keep every lease").In((*Table).makeRoom).Skip(t.leased.pushBack)
	mutant.New("the memory for leases has no limit").In((*Table).makeRoom).Never(t.leased.len > t.limits.Leases)
	mutant.New("C2: the memory for intents has no limit").In((*Table).Begin).Always(t.hasRoom(t.intents, t.limits.Intents))
}
