package lease

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFlushedCounter(t *testing.T) {
	store := newMapStore()
	l := New(NewSequence(1), store, NewTagTable(10, tagSecret), someLimits(10), Start{})
	for i := range 4 {
		_, err := l.Put(second, 0, key(i), Set, Item{})
		require.NoError(t, err)
	}
	l.Flush(second, second)
	l.Get(second, 0, key(0))
	l.Get(second, 0, key(0))
	l.Delete(second, 0, key(1))
	l.Invalidate(second, 0, key(2), second)
	require.EqualValues(t, 3, l.Stats().Flushed)
	require.Empty(t, store.items["key2"])
}

func TestOnlyLiveLeasesAreShown(t *testing.T) {
	l := New(NewSequence(1), newMapStore(), NewTagTable(10, tagSecret), DefaultLimits(), Start{})
	requireLive := func(now int64, want int) {
		t.Helper()
		listed := 0
		l.Each(now, func(k KeyState) bool {
			if k.LeaseLeft > 0 {
				listed++
			}
			return true
		})
		require.Equal(t, want, listed)
		require.Equal(t, want, l.Stats().Leases)
	}
	short := l.grant(second, nil, 0, key(0), &Read{LeaseFor: second}, false)
	l.grant(second, nil, 0, key(1), &Read{LeaseFor: 9 * second}, false)
	requireLive(second, 2)
	requireLive(2*second, 1)
	_, isExtended := l.Extend(3*second, key(0), short.Token, second)
	require.True(t, isExtended)
	requireLive(3*second, 2)
	l.Flush(3*second, 0)
	requireLive(3*second, 0)
}
