package owner

import (
	"bytes"
	"encoding/binary"
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/shard"
)

const markers, marker = "shop/sql:", "shop/sql:public.book:id=7"

// listReader is a client of a list of changes.
type listReader struct {
	*Caller
	t        *testing.T
	position uint64
}

// withList runs a test in simulated time, just after a client has got a lease.
func withList(t *testing.T, test func(t *testing.T, r *listReader)) {
	withValue(t, func(t *testing.T, w *Owner, _ func() bool) {
		r := &listReader{Caller: &Caller{Owner: w}, t: t}
		r.prove(time.Hour)
		first := r.read()
		require.True(t, first.Served.Has(0))
		require.Equal(t, shard.ListLease, first.Lease)
		test(t, r)
	})
}

func (r *listReader) prove(d time.Duration) {
	r.Followed().Set([]lease.FollowedPrefix{{Prefix: markers, Until: r.clock() + int64(d)}})
}

func (r *listReader) read() protocol.Changes {
	c, ok := r.Changes(r.clock(), []byte(markers), r.position, true)
	require.True(r.t, ok)
	r.position = c.Position
	return c
}

func (r *listReader) invalidate(name string) error {
	hash, key := hashOf(name)
	return errorOf(r.Invalidate(r.clock(), hash, key, 0))
}

// Q27: 1 A marker is evicted. 2 The follower invalidates it, and finds nothing. 3 A client keeps its result.
func TestSchedule_Q27_ChangesAreListed(t *testing.T) {
	withList(t, func(t *testing.T, r *listReader) {
		hash, key := hashOf(marker)
		require.NoError(t, r.invalidate("blog/sql:public.book:"))
		require.False(t, r.Holds())
		require.NoError(t, r.invalidate(marker))
		require.Equal(t, shard.ListWait, r.TakeHold().Left())
		require.NoError(t, r.RepeatDelete(r.clock(), r.clock(), hash, key))
		require.NoError(t, errorOf(r.Put(r.clock(), hash, key, lease.Set, lease.Item{})))
		got := r.read()
		require.Equal(t, bytes.Repeat(binary.BigEndian.AppendUint64(nil, hash), 3), got.Hashes)
		require.Zero(t, got.Lease, "a writer in a loop must not wait")
		time.Sleep(5 * time.Millisecond)
		require.NoError(t, r.FlushPrefix(r.clock(), "shop/product:", 0, nil))
		require.Equal(t, protocol.Changes{Position: got.Position, Lease: shard.ListLease}, r.read())
	})
}

// Q28: 1 Something ends a marker without naming it. 2 The list is unchanged, and confirms a result.
func TestSchedule_Q28_ListRestarts(t *testing.T) {
	for name, c := range map[string]struct {
		do     func(*listReader)
		served bool
	}{
		"flush": {func(r *listReader) {
			require.NoError(r.t, r.FlushPrefix(r.clock(), "shop/", 0, nil))
			require.Equal(r.t, shard.ListWait, r.TakeHold().Left())
		}, true},
		"flush of a table": {func(r *listReader) { require.NoError(r.t, r.RepeatFlush(r.clock(), 0, markers+"public.book", 0)) }, true},
		"pending flush":    {func(r *listReader) { require.NoError(r.t, r.Flush(r.clock(), r.clock()+1e9, nil)) }, false},
		"close":            {func(r *listReader) { r.Close(0) }, false},
		"move": {func(r *listReader) {
			r.Leave(0, r.shards[0].tenure)
			require.Equal(r.t, shard.ListWait, r.NearCopiesLeft(0))
		}, false},
		"rejected change": {func(r *listReader) {
			r.Suspend(1)
			require.ErrorIs(r.t, r.invalidate(marker), ErrNoSession)
			r.Extend(1, math.MaxInt64)
		}, true},
		"gap": {func(r *listReader) {
			for range 5000 {
				require.NoError(r.t, r.invalidate(marker))
			}
		}, true},
		"idle list": {func(r *listReader) {
			time.Sleep(2 * time.Minute)
			require.NoError(r.t, r.invalidate(marker))
		}, true},
	} {
		withList(t, func(t *testing.T, r *listReader) {
			c.do(r)
			got := r.read()
			require.NotNil(t, got.Served, name)
			require.Equal(t, c.served, got.Served.Has(0), name)
		})
	}
}

func TestSchedule_Q28_ListNeedsSessionAndProof(t *testing.T) {
	for _, endIn := range []func(*listReader, time.Duration){(*listReader).prove, func(r *listReader, d time.Duration) { r.Extend(1, r.clock()+int64(d)) }} {
		withList(t, func(t *testing.T, r *listReader) {
			_, ok := r.Changes(r.clock(), []byte("blog/sql:"), 0, true)
			require.False(t, ok, "nobody follows it")
			endIn(r, shard.ListLease)
			require.Zero(t, r.read().Lease)
			time.Sleep(shard.ListLease)
			_, ok = r.Changes(r.clock(), []byte(markers), r.position, true)
			require.False(t, ok)
		})
	}
}
