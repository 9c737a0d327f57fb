package owner

import (
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/shard"
)

type ignoredValue struct{}

func (ignoredValue) ViewValue(uint32, []byte) {}

// In each of these states the shard still has the key's value, but Lease would do more than return it.
func TestPlainLeaseHitLeavesOtherStatesOfAShardToLease(t *testing.T) {
	hash, key := hashOf("k")
	for name, change := range map[string]func(h *testHolder){
		"suspended":       func(h *testHolder) { h.Suspend(1) },
		"session expired": func(h *testHolder) { h.Extend(1, h.clock()+1); time.Sleep(time.Millisecond) },
		"moving":          func(h *testHolder) { h.Leave(0, h.shards[0].tenure) },
		"closed":          func(h *testHolder) { h.Close(0) },
		"unproven":        func(h *testHolder) { h.Followed().Set([]lease.FollowedPrefix{{Prefix: "k"}}) },
		"pending flush":   func(h *testHolder) { require.NoError(t, h.Flush(h.clock(), h.clock()+1e9, nil)) },
		"few tokens":      func(h *testHolder) { h.refillAt = math.MaxUint64 },
		"durable": func(h *testHolder) {
			h.UseDurable()
			h.Declare(1, time.Second, shard.Declaration{Changes: 1, Prefixes: shard.Prefixes{"k"}, Since: []uint64{1}})
		},
	} {
		withHolder(t, func(t *testing.T, h *testHolder) {
			require.True(t, h.PlainLeaseHit(h.clock(), hash, key, 0, ignoredValue{}), name)
			change(h)
			require.False(t, h.PlainLeaseHit(h.clock(), hash, key, 0, ignoredValue{}), name)
		})
	}
}
