package single

import (
	"fmt"
	"slices"
	"time"

	"github.com/leasecache/leasecache/shard"
)

// A shard that may have bounded intents of a former start stays closed for the longest of
// them, measured by the slowest clock allowed, and for the margin in which the source shows
// or fails a COMMIT.
const (
	driftPercent = 20
	margin       = 500 * time.Millisecond
)

// Note records which intents may still commit.
type Note = shard.Note

// State is the state of a shard when it starts to serve.
type State struct {
	Epoch shard.Epoch
	// DoubtBelow is above the tokens of all fenced intents of former epochs that may still
	// commit; 0 = none. Only a fence clears it.
	DoubtBelow uint64
	// Closed is how long the shard stays closed after this process begins to serve, because
	// of bounded intents of a former one; 0 = open. Raise and Quiet do not change it.
	Closed time.Duration
	// Noted has the intents of this epoch, and bounded intents of former ones until their
	// closure is over and Quiet removes them.
	Noted Note
}

// settings are fixed when the cluster is created.
type settings struct {
	cluster    string
	node       string
	shards     uint32
	sessionTTL time.Duration
	longest    time.Duration // longest intent
}

// state is everything that a start takes over from the one before. A published state is
// never changed: the steps below work on a clone.
type state struct {
	settings
	version uint64 // of the Map: rises with every change of an epoch
	session shard.Session
	shards  []State
}

// first is the state of a new cluster before its first restart. The epoch before is random:
// the cluster may have existed, and lost its directory or container, while clients still hold
// its tokens.
func first(s settings, before shard.Epoch) *state {
	st := &state{
		settings: s,
		version:  uint64(before),
		session:  shard.Session(before),
		shards:   make([]State, s.shards),
	}
	for i := range st.shards {
		st.shards[i].Epoch = before
	}
	return st
}

func (st *state) equal(other *state) bool {
	return st.settings == other.settings && st.version == other.version &&
		st.session == other.session && slices.Equal(st.shards, other.shards)
}

func (st *state) clone() *state {
	next := *st
	next.shards = slices.Clone(st.shards)
	return &next
}

// restart is the step of every start, after a clean stop or a crash.
//
// Why a shard in doubt stays in doubt without a new note:
//
//	1 epoch 5: writer W notes an intent, stalls in its transaction
//	2 restart: epoch 6, in doubt; no fence is raised, no intent begins
//	3 restart: epoch 7; epoch 6 has no note
//	4 if 7 were open, a reader would fill the old value
//	5 W commits: the old value is served for ever
func (st *state) restart() error {
	for i := range st.shards {
		s := &st.shards[i]
		if s.Epoch >= shard.MaxEpoch {
			return fmt.Errorf("%w: shard %d has used all %d", ErrEpochs, i, shard.MaxEpoch)
		}
		s.Epoch++
		if s.Noted.Fenced || s.DoubtBelow > 0 {
			s.DoubtBelow = s.Epoch.Base()
		}
		s.Noted.Fenced = false
		// The bounded note stays: after a crash during the closure, the next start must close the
		// shard for the full time again, as the time that passed is not recorded.
		s.Closed = closure(s.Noted.Bounded)
	}
	st.version++
	st.session++
	return nil
}

func closure(longest time.Duration) time.Duration {
	if longest == 0 {
		return 0
	}
	return longest + longest*driftPercent/100 + margin
}

// note adds to the shard's note. It compares the epoch here, and not when Note is called,
// because an earlier Raise in the same batch makes the note stale.
func (st *state) note(id shard.ID, e shard.Epoch, n Note) error {
	s := &st.shards[id]
	if s.Epoch != e {
		return fmt.Errorf("%w: shard %d is at epoch %d, not %d", ErrStale, id, s.Epoch, e)
	}
	if n.Bounded > st.longest {
		return fmt.Errorf("%w: %v is longer than %v", ErrTooLong, n.Bounded, st.longest)
	}
	s.Noted.Fenced = s.Noted.Fenced || n.Fenced
	s.Noted.Bounded = max(s.Noted.Bounded, wholeMillis(n.Bounded))
	return nil
}

// raise is a planned move of the shard to its own owner: intents stay open, so notes and
// doubt stay.
func (st *state) raise(id shard.ID, from, atLeast shard.Epoch) (shard.Epoch, error) {
	s := &st.shards[id]
	if s.Epoch != from {
		return 0, fmt.Errorf("%w: shard %d is at epoch %d, not %d", ErrStale, id, s.Epoch, from)
	}
	to := max(from+1, atLeast)
	if to > shard.MaxEpoch {
		return 0, fmt.Errorf("%w: shard %d cannot go to %d", ErrEpochs, id, to)
	}
	s.Epoch = to
	st.version++
	return to, nil
}

// fenced clears the doubt of former epochs if the fence covers all of it.
func (st *state) fenced(id shard.ID, token uint64) {
	if s := &st.shards[id]; token >= s.DoubtBelow {
		s.DoubtBelow = 0
	}
}

// quiet removes notes. Only a fence clears the doubt of former epochs.
func (st *state) quiet(ids []shard.ID) {
	for _, id := range ids {
		st.shards[id].Noted = Note{}
	}
}

func wholeMillis(d time.Duration) time.Duration {
	return (d + time.Millisecond - 1).Truncate(time.Millisecond)
}
