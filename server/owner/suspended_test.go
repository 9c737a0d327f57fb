package owner

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/lease"
)

func errorOf[T any](_ T, err error) error { return err }

// R19: 1 The session is suspended. 2 A writer commits, and the node rejects its change. 3 The session continues.
func TestSchedule_R19_RejectedChanges(t *testing.T) {
	hash, key := hashOf("k")
	var w *Owner
	var now int64
	for name, c := range map[string]struct {
		do   func() error
		left []bool // of the key, and of another
	}{
		"delete":   {func() error { return errorOf(w.caller().Delete(now, hash, key)) }, []bool{false, true}},
		"ld":       {func() error { return errorOf(w.caller().Invalidate(now, hash, key, 0)) }, []bool{false, true}},
		"set":      {func() error { return errorOf(w.caller().Put(now, hash, key, lease.Set, lease.Item{})) }, []bool{false, true}},
		"incr":     {func() error { return errorOf(w.caller().Edit(now, hash, key, during{})) }, []bool{false, true}},
		"touch -1": {func() error { return errorOf(w.caller().Touch(now, hash, key, -1)) }, []bool{false, true}},
		"mg T-1": {func() error {
			return errorOf(w.caller().Meta(now, hash, key, lease.Meta{Touch: true, Expires: -1}, nil))
		}, []bool{false, true}},
		"lw":        {func() error { _, _, err := w.caller().Begin(now, hash, key, Intent{Kind: lease.Fenced}); return err }, []bool{false, true}},
		"lc":        {func() error { return errorOf(w.caller().End(now, hash, key, 1)) }, []bool{false, true}},
		"la":        {func() error { _, _, err := w.caller().Abort(now, hash, key, lease.Ends{Token: 1}); return err }, []bool{false, true}},
		"lp":        {func() error { return w.caller().FlushPrefix(now, "k", 0, nil) }, []bool{false, true}},
		"flush_all": {func() error { return w.caller().Flush(now, now, nil) }, []bool{false, false}},
		"get":       {func() error { return errorOf(w.caller().Get(now, hash, key, nil)) }, []bool{true, true}},
		"gat":       {func() error { return errorOf(w.caller().GetAndTouch(now, hash, key, math.MaxInt64, nil)) }, []bool{true, true}},
		"ms ME":     {func() error { return errorOf(w.caller().EditToStore(now, hash, key, lease.Add, nil)) }, []bool{true, true}},
		"add":       {func() error { return errorOf(w.caller().Put(now, hash, key, lease.Add, lease.Item{})) }, []bool{true, true}},
	} {
		w, now = newOwner(t, newKeeper(1)), realTime()
		put(t, w, now, "k")
		put(t, w, now, "other")
		w.Suspend(1)
		require.ErrorIs(t, c.do(), ErrNoSession, name)
		require.True(t, w.Extend(1, math.MaxInt64))
		require.Equal(t, c.left, []bool{present(t, w, now, "k"), present(t, w, now, "other")}, name)
	}
}

// R19: 1 A shard's gate is closed for a move. 2 The log stalls, and its changes are rejected. 3 The move ends, or is cancelled.
func TestSchedule_R19_StallDuringAMove(t *testing.T) {
	for _, stalls := range []bool{false, true} {
		from, to, now := newOwner(t, newKeeper(1)), newOwner(t, newKeeper(1)), realTime()
		to.Close(0)
		from.Raise(0, 6)
		put(t, from, now, "k")
		if stalls {
			to.Suspend(1)
		}
		values, number := from.Copy(0, 6), uint64(0)
		for more := true; more; {
			var batch []byte
			if batch, more = values.Next(); len(batch) > 0 {
				number++
				require.NoError(t, errorOf(to.Receive(0, 6, number, batch)))
			}
		}
		handover, ok := from.Leave(0, 6)
		require.True(t, ok)
		if stalls {
			from.Suspend(1)
		}
		require.True(t, from.Extend(1, math.MaxInt64) && to.Extend(1, math.MaxInt64))
		require.NoError(t, to.Open(0, Start{Epoch: 7, Moved: &handover}))
		require.Equal(t, !stalls, present(t, to, now, "k"), "moved")
		from.Raise(0, 7)
		require.Equal(t, !stalls, present(t, from, now, "k"), "cancelled")
	}
}
