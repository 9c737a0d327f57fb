package lease

import (
	"bytes"
	"fmt"
	"math/big"
	"testing"

	"github.com/stretchr/testify/require"
)

const tagSecret = 0x1d3c_5a77_90b2_e4f1

func TestTagKeyMultipliesModuloThePrime(t *testing.T) {
	for _, k := range []tagKey{newTagKey(0), newTagKey(tagSecret), tagPrime - 1} {
		for _, h := range []uint64{0, 1, tagSecret, tagPrime, 1<<62 - 1} {
			want := new(big.Int).Mul(new(big.Int).SetUint64(h), big.NewInt(int64(k)))
			require.Equal(t, want.Mod(want, big.NewInt(tagPrime)).Uint64(), k.times(h)%tagPrime)
			require.Less(t, k.times(h), uint64(1<<61+8))
		}
	}
}

func TestTagHashDependsOnEachByteAndTheKey(t *testing.T) {
	k, seen := newTagKey(tagSecret), map[uint64]bool{}
	add := func(hash uint64) {
		require.False(t, seen[hash])
		seen[hash] = true
	}
	for n := 1; n <= 64; n++ {
		tag := bytes.Repeat([]byte{0}, n)
		add(k.hash(tag))
		add(newTagKey(tagSecret / 3).hash(tag))
		for i := range tag {
			tag[i] = 0x80
			add(k.hash(tag))
			tag[i] = 0
		}
	}
}

func TestNumberedTagsSpreadOverTheSlots(t *testing.T) {
	const tags = 10_000
	g := NewTagTable(2*tags, tagSecret)
	for i := range tags {
		g.Bump(fmt.Appendf(nil, "shop:product:%d", i))
	}
	set, steps := g.sets.Load().newer, 0
	for i := range set.slots {
		if slot := &set.slots[i]; slot.number.Load() != 0 {
			steps += (i - set.home(slot.tag.Load()) + len(set.slots)) % len(set.slots)
		}
	}
	require.Less(t, steps, 2*tags, "random hashes need 1.5 steps for each tag")
}

func TestRestoredTableKeepsTheKey(t *testing.T) {
	before, after := NewTagTable(10, tagSecret), NewTagTable(10, tagSecret/3)
	before.Bump([]byte("bumped"))
	after.Restore(before.Bumps())
	require.True(t, after.VoidOutside(&Item{Tags: AppendTag(nil, []byte("bumped"))}))
	require.False(t, after.VoidOutside(&Item{Tags: AppendTag(nil, []byte("other"))}))
}
