package client

import (
	"cmp"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/leasecache/leasecache/client/internal/retain"
)

// Guard is one fence row that a writer must check: it may write only if the token in the
// row of Shard is not above Token.
type Guard struct {
	Shard uint32
	Token uint64
}

// Intents are the open intents of one update, on keys of one cluster. Copies share their
// state.
//
// The methods are for code that implements a fence. An application that writes with
// sqlfence.Fence.Write never sees them.
type Intents struct {
	list    []Intent     // sorted by key
	missed  *unprotected // the keys without an intent; nil if there are none
	cluster string
	guards  []Guard // sorted by shard
	until   time.Time
	marks   *marks // nil in the zero value

	attempt *attempt // nil if the intents do not belong to an Update
}

// marks are what the transactions under some intents have reported, and whether they have asked for the tokens.
type marks struct{ unknown, committed, notCalled, tokensRead atomic.Bool }

// NewIntents combines intents that were opened by separate calls of BeginIntent. They must
// belong to one cluster and be on different keys; otherwise the error is ErrInvalid.
func NewIntents(list ...Intent) (Intents, error) {
	if len(list) == 0 {
		return Intents{}, fmt.Errorf("%w: no intents", ErrInvalid)
	}
	return newIntents(retain.Value(list), nil)
}

// newIntents makes the Intents of an attempt, and keeps the list, which may be empty if m is not nil.
func newIntents(list []Intent, m *unprotected) (Intents, error) {
	slices.SortFunc(list, func(a, b Intent) int { return cmp.Compare(a.Key, b.Key) })
	// The row belongs to the shard, so the smallest token of the shard counts. Otherwise
	// an expired intent could pass the check with the newer token of another key.
	smallest := make(map[uint32]uint64)
	for i, in := range list {
		if in.Cluster != list[0].Cluster {
			return Intents{}, fmt.Errorf("%w: the intents belong to different clusters, %s and %s", ErrInvalid, list[0].Cluster, in.Cluster)
		}
		if i > 0 && in.Key == list[i-1].Key {
			return Intents{}, fmt.Errorf("%w: two intents on key %q", ErrInvalid, in.Key)
		}
		if t, ok := smallest[in.Shard]; !ok || in.Token < t {
			smallest[in.Shard] = in.Token
		}
	}
	in := Intents{list: list, missed: m, marks: new(marks)}
	if m != nil && m.info != nil {
		in.cluster = m.info.ID
		for i := range m.all {
			if s := m.namespace.Shard(m.all[i].req.Key, m.info.Shards); smallest[s] == 0 {
				smallest[s] = noToken
			}
		}
	}
	if len(list) > 0 {
		in.cluster = list[0].Cluster
	}
	guards := make([]Guard, 0, len(smallest))
	for s, t := range smallest {
		guards = append(guards, Guard{Shard: s, Token: t})
	}
	slices.SortFunc(guards, func(a, b Guard) int { return cmp.Compare(a.Shard, b.Shard) })
	in.guards = guards
	return in, nil
}

// Cluster returns the id of the cluster, which is part of every fence row.
func (in Intents) Cluster() string { return in.cluster }

// Guards returns the rows to check, one for each shard, sorted by shard, with the writer's
// smallest token in that shard.
//
// With AllowWithoutCache, a shard may have no token. Its guard then has a token that no
// fence exceeds, so that the transaction still locks the row. There are no guards at all if
// no key has an intent and the client never learned which cluster it uses.
func (in Intents) Guards() []Guard {
	in.markTokensRead()
	return slices.Clone(in.guards)
}

// All returns the intents, sorted by key.
func (in Intents) All() []Intent {
	in.markTokensRead()
	return slices.Clone(in.list)
}

func (in Intents) markTokensRead() {
	if in.marks != nil {
		in.marks.tokensRead.Store(true)
	}
}

// Without returns the keys that have no intent, because of AllowWithoutCache. A write
// function that must not write them returns an error marked by RolledBack.
func (in Intents) Without() []string { return in.missed.keys() }

// keys returns all keys of the update, with and without an intent.
func (in Intents) keys() []string {
	keys := in.Without()
	for i := range in.list {
		keys = append(keys, in.list[i].Key)
	}
	return keys
}

// Looked records the token that the transaction found in a guard's row, which it has
// locked. Only updates with AllowWithoutCache use it.
func (in Intents) Looked(shard uint32, row uint64) {
	if m := in.missed; m != nil {
		m.mu.Lock()
		defer m.mu.Unlock()
		if m.rows == nil {
			m.rows = make(map[uint32]uint64)
		}
		m.rows[shard] = max(m.rows[shard], row)
	}
}

// Deadline returns when the first intent expires. An update with AllowWithoutCache, OnlyAnnounced or MayAnnounce may have
// no intent yet. Its deadline is then the beginning of the attempt plus the requested length of an intent.
func (in Intents) Deadline() time.Time {
	first := in.until
	for _, i := range in.list {
		if first.IsZero() || i.Deadline.Before(first) {
			first = i.Deadline
		}
	}
	return first
}

// MarkUnknown records that a transaction of this update ended with an unknown outcome. From
// then on Update leaves the intents open, whatever the write function returns, because a second
// transaction says nothing about the outcome of the first. It cannot be undone.
func (in Intents) MarkUnknown() {
	if in.marks != nil {
		in.marks.unknown.Store(true)
	}
}

// OutcomeUnknown reports whether MarkUnknown was called.
func (in Intents) OutcomeUnknown() bool { return in.marks != nil && in.marks.unknown.Load() }

// MarkCommitted records that a transaction of this update was committed, or has left changes that its rollback did not undo.
// If the write function fails afterwards, Update does not call it again, and returns an OutcomeUnknownError whatever the
// function's error says. The fences of sqlfence and pgxfence call it. It cannot be undone.
func (in Intents) MarkCommitted() {
	if in.marks != nil {
		in.marks.committed.Store(true)
	}
}
