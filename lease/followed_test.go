package lease

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/shard"
)

type storingEditor struct{}

func (storingEditor) Edit(*Current) Edit {
	return Edit{Action: PutItem, Item: Item{Value: []byte("v0")}}
}

// L23: 1 R reads v0. 2 W commits v1, and the follower invalidates. 3 R stores v0 without a lease.
func TestSchedule_L23_PlainStoreOnAFollowedKey(t *testing.T) {
	w, followed := newWorld(), new(Followed)
	onlyRow := func(key []byte) bool { return string(key) == "k:1" }
	followed.Set([]FollowedPrefix{{Prefix: "k:", Until: math.MaxInt64, OnlyRow: onlyRow}})
	w.table.Follow(followed)
	for name, isStored := range map[string]bool{"k:1": false, "k:1:lock": true} {
		key := []byte(name)
		_, err := w.table.Put(w.now, shard.Hash(key), key, Set, Item{Value: []byte("v0")})
		require.NoError(t, err)
		require.Equal(t, isStored, w.stored(name), name)

		_, err = w.table.EditOriginal(w.now, shard.Hash(key), key, storingEditor{})
		require.NoError(t, err)
		require.True(t, w.stored(name), "the value of a store is no copy of a row")

		_, err = w.table.Edit(w.now, shard.Hash(key), key, storingEditor{})
		require.NoError(t, err)
		require.Equal(t, isStored, w.stored(name), name)
	}
}
