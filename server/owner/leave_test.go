package owner

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/shard"
)

// A cancelled move delays the readers of a shard for a moment, and costs no value.
func TestCancelledMove(t *testing.T) {
	w := newOwner(t, newKeeper(2))
	mine, other := keyOf(0, 2), keyOf(1, 2)
	put(t, w, realTime(), mine)
	put(t, w, realTime(), other)
	hash, key := hashOf(mine)
	missing := keyOf(0, 2) + "?"
	for shard.Of([]byte(missing), 2) != 0 {
		missing += "?"
	}
	lost, lostKey := hashOf(missing)
	granted, waits := newReader(), newReader()
	require.NoError(t, w.Lease(realTime(), lost, lostKey, lease.Read{Wait: int64(time.Hour)}, granted))
	require.NoError(t, w.Lease(realTime(), lost, lostKey, lease.Read{Wait: int64(time.Hour)}, waits))

	_, ok := w.Leave(0, 4)
	require.False(t, ok, "a plan for another epoch")
	_, ok = w.Leave(0, 5)
	require.True(t, ok)
	_, ok = w.Leave(0, 5)
	require.False(t, ok, "the shard has been handed over already")
	require.Equal(t, lease.NotOwner, waits.now(t).Kind)
	_, err := w.caller().Get(realTime(), hash, key, &discard{})
	require.ErrorIs(t, err, ErrNotOwner)
	require.ErrorContains(t, err, "being moved")
	require.True(t, present(t, w, realTime(), other))

	w.Raise(0, 5)
	_, err = w.caller().Get(realTime(), hash, key, &discard{})
	require.ErrorIs(t, err, ErrNotOwner, "a raise to its own epoch does not open it")
	w.Raise(0, 6)
	require.True(t, present(t, w, realTime(), mine))
	reason, err := w.caller().Fill(realTime(), lost, lostKey, granted.now(t).Token, lease.Item{}, false)
	require.NoError(t, err)
	require.Equal(t, lease.OtherEpoch, reason)
}

// R15, H5: open intents move with the shard; the late end of an intent finds it.
func TestSchedule_R15_IntentsMoveWithTheirShard(t *testing.T) {
	from, to := newOwner(t, newKeeper(1)), newOwner(t, newKeeper(1))
	hash, key := hashOf("k")
	put(t, from, realTime(), "k")
	require.NoError(t, from.Note(t.Context(), hash, fencedIntent))
	token, _, err := from.caller().Begin(realTime(), hash, key, fencedIntent)
	require.NoError(t, err)
	h, ok := from.Leave(0, 5)
	require.True(t, ok)

	to.Close(0)
	require.NoError(t, to.Open(0, Start{Epoch: 6, Moved: &h}))
	from.Close(0)
	r := newReader()
	require.NoError(t, to.Lease(realTime(), hash, key, lease.Read{}, r))
	require.True(t, r.now(t).Quarantined)
	out, err := to.caller().End(realTime(), hash, key, token)
	require.NoError(t, err)
	require.Equal(t, lease.Ended, out)
	require.NoError(t, to.Lease(realTime(), hash, key, lease.Read{}, r))
	require.Equal(t, lease.Granted, r.now(t).Kind)
	_, err = from.caller().End(realTime(), hash, key, token)
	require.ErrorIs(t, err, ErrNotOwner)

	// Move the shard back: this owner's stale values must not reappear.
	h, ok = to.Leave(0, 6)
	require.True(t, ok)
	require.NoError(t, from.Open(0, Start{Epoch: 7, Moved: &h}))
	require.False(t, present(t, from, realTime(), "k"))
}

// A session that ends during a move drops all state.
func TestSessionEndsDuringAMove(t *testing.T) {
	w := newOwner(t, newKeeper(1))
	put(t, w, realTime(), "k")
	_, ok := w.Leave(0, 5)
	require.True(t, ok)
	w.Lapse(1)
	w.Raise(0, 6)
	hash, key := hashOf("k")
	_, err := w.caller().Get(realTime(), hash, key, &discard{})
	require.ErrorIs(t, err, ErrNotOwner)
	require.True(t, w.Extend(2, 1<<62))
	w.Raise(0, 7)
	_, err = w.caller().Get(realTime(), hash, key, &discard{})
	require.ErrorIs(t, err, ErrNotOwner)
	require.NoError(t, w.Open(0, Start{Epoch: 8}))
	require.False(t, present(t, w, realTime(), "k"))
}

// R17: a clean stop clears the notes of the shards without outstanding writers, which it checks
// under the lock under which it closes the gate.
func TestSchedule_R17_RestReturnsShardsWithoutWriters(t *testing.T) {
	w := newOwner(t, newKeeper(4))
	writes := keyOf(1, 4)
	hash, key := hashOf(writes)
	require.NoError(t, w.Note(t.Context(), hash, fencedIntent))
	token, _, err := w.caller().Begin(realTime(), hash, key, fencedIntent)
	require.NoError(t, err)
	w.Close(2)
	_, ok := w.Leave(3, 5)
	require.True(t, ok)

	require.Equal(t, []shard.ID{0}, w.Rest(1), "one has a writer, one is closed, one may have another owner")
	_, err = w.caller().End(realTime(), hash, key, token)
	require.ErrorIs(t, err, ErrNotOwner)
	require.Empty(t, w.Rest(1))
	require.False(t, w.Extend(1, 1<<62), "the session has ended")
}

// A handover must be older than the epoch in which it is opened: otherwise tokens could repeat.
func TestHandoverOfALaterEpoch(t *testing.T) {
	w := newOwner(t, newKeeper(1))
	w.Close(0)
	moved := lease.Handover{TagFloor: lease.FirstToken(7)}
	require.Error(t, w.Open(0, Start{Epoch: 7, Moved: &moved}))
	require.NoError(t, w.Open(0, Start{Epoch: 8, Moved: &moved}))
}
