package lease

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// editor makes an Editor of a function.
type editor func(*Current) Edit

func (f editor) Edit(cur *Current) Edit { return f(cur) }

// views keeps the result of a meta read.
type views struct{ last MetaView }

func (v *views) ViewMeta(m *MetaView) { v.last = *m }

func newEdited() (*Table, *mapStore) {
	store := newMapStore()
	return New(NewSequence(5), store, NewTagTable(DefaultLimits().Tags, tagSecret), DefaultLimits(), Start{}), store
}

func appended(text string) editor {
	return func(cur *Current) Edit {
		it := cur.Item
		it.Value = append(append([]byte(nil), it.Value...), text...)
		it.Tags = append([]byte(nil), it.Tags...)
		it.CAS = 0
		return Edit{Action: PutItem, Item: it}
	}
}

// A change in place gives a tagged value a newer version, but its tags are still compared with
// the lease under which they were read. Schedule, if they were compared with the version:
//
//	1 R gets T1 and fills. 2 Tag x is bumped: T2. 3 An append gives the value version T3,
//	which hides the bump.
func TestSchedule_R9_TagsCompareTheLeasesToken(t *testing.T) {
	table, store := newEdited()
	r := &lastAnswer{}
	table.Lease(second, 0, []byte("k"), Read{}, r)
	reason, _, err := table.Fill(second, 0, []byte("k"), r.last.Token, Item{Value: []byte("v"), Tags: AppendTag(nil, []byte("x"))}, false)
	require.NoError(t, err)
	require.Equal(t, Stored, reason)
	first, _ := table.Get(second, 0, []byte("k"))
	shown, err := table.Edit(second, 0, []byte("k"), appended("+"))
	require.NoError(t, err)
	require.Greater(t, shown, uint64(r.last.Token))
	now, ok := table.Get(second, 0, []byte("k"))
	require.True(t, ok)
	require.Equal(t, "v+", string(now.Value))
	require.Equal(t, first.LastBump, now.LastBump)
	require.Equal(t, shown, now.Shown())
	bumpTag(table, store, []byte("x"))
	_, ok = table.Get(second, 0, []byte("k"))
	require.False(t, ok)
}

// lastAnswer is a reader that keeps its last answer.
type lastAnswer struct{ last Answer }

func (r *lastAnswer) Answer(a *Answer) { r.last = *a }
func (r *lastAnswer) Park() Reader     { return r }

func TestEditVoidsTheLease(t *testing.T) {
	table, _ := newEdited()
	r := &lastAnswer{}
	_, err := table.Put(second, 0, []byte("k"), Set, Item{Value: []byte("1"), Expires: 10 * second})
	require.NoError(t, err)
	table.Lease(second, 0, []byte("k"), Read{RefreshBelow: 100 * second}, r)
	require.True(t, r.last.Won)
	_, err = table.Edit(second, 0, []byte("k"), appended("2"))
	require.NoError(t, err)
	reason, _, _ := table.Fill(second, 0, []byte("k"), r.last.Token, Item{Value: []byte("old")}, false)
	require.Equal(t, Invalidated, reason)
}

// Under an intent and in doubt an editor finds no value, and a store only invalidates.
func TestEditOfABarredKey(t *testing.T) {
	table, store := newEdited()
	_, err := table.Put(second, 0, []byte("k"), Set, Item{Value: []byte("1")})
	require.NoError(t, err)
	_, _, err = table.Begin(second, 0, []byte("k"), Fenced, second, nil, "")
	require.NoError(t, err)
	for _, now := range []int64{second, 3 * second} { // open, then expired
		shown, err := table.Edit(now, 0, []byte("k"), editor(func(cur *Current) Edit {
			require.True(t, cur.Barred)
			require.False(t, cur.Found)
			return Edit{Action: PutItem, Item: Item{Value: []byte("2")}}
		}))
		require.NoError(t, err)
		require.Zero(t, shown)
		require.Empty(t, store.items)
		require.False(t, table.Meta(now, 0, []byte("k"), Meta{Vivify: true}, &views{}))
	}
}

// Only the client that won the stub fills it, once, and not after an event of the key.
func TestStubIsALease(t *testing.T) {
	fill := func(version uint64) editor {
		return func(cur *Current) Edit {
			if cur.Stub == version {
				return Edit{Action: FillStub, Item: Item{Value: []byte("v")}}
			}
			return Edit{}
		}
	}
	for name, between := range map[string]func(*Table){
		"invalidated": func(t *Table) { t.Invalidate(2*second, 0, []byte("k"), 0) },
		"written":     func(t *Table) { _, _, _ = t.Begin(2*second, 0, []byte("k"), Bounded, second, nil, "") },
		"flushed":     func(t *Table) { t.Flush(2*second, 2*second) },
		"superseded":  func(t *Table) { t.Lease(20*second, 0, []byte("k"), Read{}, &lastAnswer{}) },
		"raised":      func(t *Table) { t.Raise(2*second, 9) },
	} {
		table, store := newEdited()
		v := &views{}
		require.True(t, table.Meta(second, 0, []byte("k"), Meta{Vivify: true, VivifyAs: 77}, v), name)
		require.True(t, v.last.Won && v.last.Stub, name)
		require.Equal(t, uint64(77), v.last.Item.Shown(), name)
		between(table)
		_, err := table.Edit(20*second, 0, []byte("k"), fill(77))
		require.NoError(t, err)
		require.Empty(t, store.items, name)
	}
	table, store := newEdited()
	v := &views{}
	table.Meta(second, 0, []byte("k"), Meta{Vivify: true}, v)
	waiting := &lastAnswer{}
	table.Lease(second, 0, []byte("k"), Read{Wait: 100 * second}, waiting)
	_, err := table.Edit(2*second, 0, []byte("k"), fill(v.last.Item.Shown()))
	require.NoError(t, err)
	require.Len(t, store.items, 1)
	require.Equal(t, Hit, waiting.last.Kind, "a reader that waits with lg gets the fill of a meta client")
	_, err = table.Edit(2*second, 0, []byte("k"), fill(v.last.Item.Shown()))
	require.NoError(t, err)
	require.Equal(t, "v", string(waiting.last.Item.Value))
}

// When the lease expires, another client can win the stub, whatever the stub's TTL is.
func TestStubOfADeadWinner(t *testing.T) {
	table, _ := newEdited()
	v := &views{}
	ask := Meta{Vivify: true, VivifyUntil: 1000 * second}
	require.True(t, table.Meta(second, 0, []byte("k"), ask, v))
	require.True(t, table.Meta(5*second, 0, []byte("k"), ask, v))
	require.True(t, v.last.Taken)
	require.True(t, table.Meta(12*second, 0, []byte("k"), ask, v))
	require.True(t, v.last.Won)
}

// Conditional stores work under the doubt of a shard. Meta reads get no lease there, because their clients cannot fence.
func TestSchedule_H16_MetaCommandsUnderShardDoubt(t *testing.T) {
	table, store := newEdited()
	key, v := []byte("k"), &views{}
	_, err := table.Put(second, 0, key, Set, Item{Value: []byte("older ")})
	require.NoError(t, err)
	table.doubtBelow = table.Last()

	_, err = table.Edit(second, 0, []byte("other"), editor(func(*Current) Edit { return Edit{Action: Remove} }))
	require.NoError(t, err)
	for _, text := range []string{"a", "b"} {
		_, err = table.Edit(second, 0, key, appended(text))
		require.NoError(t, err)
	}
	require.True(t, table.Meta(second, 0, key, Meta{Touch: true, TouchFirst: true, Expires: 2 * second, RefreshBelow: 9 * second}, v))
	require.Equal(t, "older ab", string(v.last.Item.Value))
	require.False(t, table.Meta(second, 0, []byte("absent"), Meta{Vivify: true}, v))

	table.Invalidate(second, 0, key, 9*second)
	_, kept := store.Peek(0, key, second)
	require.False(t, kept, "a stale copy")

	_, err = table.Put(second, 0, key, Set, Item{Marked: true})
	require.NoError(t, err)
	require.False(t, table.Meta(second, 0, key, Meta{}, v))
	require.Zero(t, table.Stats().Granted)
}
