package protocol

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestIntentRoom(t *testing.T) {
	room := IntentRoom{Own: 2, Shared: 5, Most: 6}
	parsed, ok := ParseIntentRoom("unavailable: " + TextIntentsFull + " " + room.String() + "; nothing was done")
	require.True(t, ok)
	require.Equal(t, room, parsed)
	_, ok = ParseIntentRoom("unavailable: " + TextIntentsFull + "; nothing was done")
	require.False(t, ok, "the writers of one key are a crowd, which ends")

	require.Zero(t, room.Excess([]int{6, 3, 2, 0}))
	require.Equal(t, 1, room.Excess([]int{7, 0}), "one shard is full")
	require.Equal(t, 2, room.Excess([]int{5, 4, 4}), "the shared room is full")
}
