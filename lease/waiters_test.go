package lease

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// countingStore counts the looks at a value. Each reader that the rules consider looks once.
type countingStore struct {
	*mapStore
	looks int
}

func (s *countingStore) Get(hash uint64, key []byte, now int64) (Item, bool) {
	s.looks++
	return s.mapStore.Get(hash, key, now)
}

func (s *countingStore) Peek(hash uint64, key []byte, now int64) (Item, bool) {
	s.looks++
	return s.mapStore.Peek(hash, key, now)
}

// Thousands of readers wait for one key, and each of them releases the lease. The cost of each
// hand-over does not depend on their number.
func TestHandingOnALeaseCostsTheSameForAnyNumberOfReaders(t *testing.T) {
	const readers = 10_000
	for name, q := range map[string]Read{
		"plain":             {Wait: 60 * second},
		"with a stale copy": {Wait: 60 * second},
		"accepting stale":   {Wait: 60 * second, StaleOK: true},
	} {
		store := &countingStore{mapStore: newMapStore()}
		table := New(NewSequence(1), store, NewTagTable(2, tagSecret), DefaultLimits(), Start{})
		k := key(1)
		if name == "with a stale copy" {
			_, err := table.Put(second, 0, k, Set, Item{Value: []byte("old")})
			require.NoError(t, err)
			table.Invalidate(second, 0, k, 100*second)
		}
		all := make([]lastAnswer, readers)
		for i := range all {
			table.Lease(second+int64(i), 0, k, q, &all[i])
		}
		require.Equal(t, readers-1, table.Stats().Parked, name)
		for i := range all {
			before := store.looks
			require.Equal(t, Granted, all[i].last.Kind, "%s: reader %d", name, i)
			require.True(t, table.GiveBack(2*second, 0, k, all[i].last.Token))
			require.LessOrEqual(t, store.looks-before, 3)
		}
		require.Zero(t, table.Stats().Parked)
		require.NoError(t, check(table, 2*second, func(key string) bool { return store.items[key] != nil }))
	}
}

// Readers wait for different times, and some disconnect. Each of the others gets its answer when its
// own time is over.
func TestEachWaitingReaderHasItsOwnTime(t *testing.T) {
	table := New(NewSequence(1), newMapStore(), NewTagTable(2, tagSecret), DefaultLimits(), Start{})
	k := key(1)
	table.Lease(second, 0, k, Read{LeaseFor: 100 * second}, new(lastAnswer))
	const readers = 100
	all := make([]lastAnswer, readers)
	for i := range all {
		table.Lease(second, 0, k, Read{Wait: int64(1+i*37%readers) * second}, &all[i])
	}
	for i := 0; i < readers; i += 3 {
		require.True(t, table.Cancel(second, k, &all[i]))
		require.False(t, table.Cancel(second, k, &all[i]))
	}
	for now := 2 * second; now <= (1+readers)*second; now += second {
		table.Advance(now)
		for i := range all {
			answered := i%3 != 0 && int64(1+i*37%readers)*second <= now-second
			require.Equal(t, answered, all[i].last.Kind == Busy, "reader %d at %d", i, now/second)
		}
		require.NoError(t, check(table, now, noValue))
	}
	require.Zero(t, table.Stats().Parked)
}

// Readers wait in doubt, which hides a stale copy. When the doubt has ended, those that accept the copy
// get it, wherever they wait.
func TestStaleCopyReappearsForWaitingReaders(t *testing.T) {
	limits := someLimits(10)
	limits.Doubts = 0
	store := newMapStore()
	table := New(NewSequence(1), store, NewTagTable(2, tagSecret), limits, Start{})
	k := key(1)
	_, err := table.Put(second, 0, k, Set, Item{Value: []byte("old")})
	require.NoError(t, err)
	table.Invalidate(second, 0, k, 100*second)
	_, _, err = table.Begin(second, 0, key(2), Fenced, second, nil, "")
	require.NoError(t, err)
	table.Advance(3 * second)
	require.True(t, table.Stats().ShardInDoubt)

	all := make([]lastAnswer, 9)
	for i := range all {
		all[i].last.Kind = Empty
		table.Lease(3*second, 0, k, Read{LeaseFor: 50 * second, Wait: 50 * second, CanFence: true, StaleOK: i%2 == 0 && i > 0}, &all[i])
	}
	require.True(t, all[0].last.Doubt)
	table.Fence(3*second, all[0].last.Token)
	table.GiveBack(3*second, 0, k, all[0].last.Token)
	for i := range all[1:] {
		want := Empty // it waits
		switch {
		case i == 0:
			want = Granted
		case i%2 == 1:
			want = Hit
		}
		require.Equal(t, want, all[i+1].last.Kind, "reader %d", i+1)
	}
}
