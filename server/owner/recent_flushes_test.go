package owner

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/shard"
)

func TestSchedule_R25_ManyFlushesSpareOtherKeys(t *testing.T) {
	const flusher, other, began = 1, 2, 1000
	var r recentFlushes
	r.note("", lastChange{conn: flusher, at: began - 1})
	r.note("news:", lastChange{conn: flusher, at: began + 1})
	for i := range 5 * maxRecentPrefixes {
		r.note(fmt.Sprintf("sql:table%d:", i), lastChange{conn: flusher, at: began + 2 + int64(i)})
	}
	require.LessOrEqual(t, len(r.prefixes), maxRecentPrefixes)
	require.False(t, r.after(began, []byte("session:1"), other))
	require.False(t, r.after(began, []byte("new"), other))
	require.False(t, r.after(began, []byte("news:1"), flusher), "its own flush")

	requireFlushed := func() {
		require.True(t, r.after(began, []byte("news:1"), other))
		for i := range 5 * maxRecentPrefixes {
			require.True(t, r.after(began+1+int64(i), fmt.Appendf(nil, "sql:table%d:id=7", i), other), i)
		}
	}
	requireFlushed()
	r.note("later:", lastChange{conn: flusher, at: 2 * recentFor})
	require.Len(t, r.prefixes, 1)
	requireFlushed()
	require.False(t, r.after(recentFor, []byte("session:1"), other))
}

// 1 Stores wait. 2 A flush is repeated in one shard, which has missed it.
func TestSchedule_R25_ARepeatedFlushConcernsOnlyItsShard(t *testing.T) {
	const shards, flushed = 2, shard.ID(0)
	w := newOwner(t, newKeeper(shards))
	waiting := Caller{Owner: w, Sender: Sender{Conn: 7, Waited: true, Since: realTime() - 1}}
	require.NoError(t, w.caller().RepeatFlush(realTime(), flushed, "", 0))
	for i := range 100 {
		key := fmt.Append(nil, "session", i)
		_, err := waiting.Put(realTime(), shard.Hash(key), key, lease.Set, lease.Item{Value: []byte("v1")})
		if shard.Of(key, shards) == flushed {
			require.ErrorIs(t, err, ErrOvertaken)
		} else {
			require.NoError(t, err)
		}
	}
}
