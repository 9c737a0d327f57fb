package hotkeys

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/shard"
)

func TestHotKeysAmongManyOthers(t *testing.T) {
	const samples = 30_000
	s, end := New(64<<10, 0), period*3/2
	for i := range int64(samples) {
		key := fmt.Append(nil, "cold", i)
		switch {
		case i%10 == 0:
			key = []byte("read")
		case i%50 == 1:
			key = []byte("written")
		}
		s.Add(end*i/samples, shard.Hash(key), key, key[0] == 'w', 100)
	}
	keys, all := s.Top(end)
	require.EqualValues(t, 200_000, all)
	require.Len(t, keys, 2)
	require.Equal(t, Key{"read", 20_000, 0}, keys[0])
	require.InEpsilon(t, 4000, keys[1].Writes, 0.05)

	keys, all = s.Top(3 * period)
	require.Empty(t, keys)
	require.Zero(t, all)
}
