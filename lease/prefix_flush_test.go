package lease

import (
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Short prefixes nest, and long ones overflow the table.
func TestPrefixFloorsAgreeWithAList(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	word := func(least int) string { return strconv.FormatUint(1<<20+rng.Uint64N(1<<20), 2)[1:][:least+rng.IntN(5)] }
	for _, least := range []int{1, 8} {
		table := New(NewSequence(1), newMapStore(), NewTagTable(2, tagSecret), DefaultLimits(), Start{})
		var all []PrefixFloor
		for range 1000 {
			prefix, key := word(least), word(least+1)
			table.FlushPrefix(second, prefix)
			all = append(all, PrefixFloor{prefix, table.Last()})
			want := table.Floor()
			for _, p := range all {
				if strings.HasPrefix(key, p.Prefix) {
					want = max(want, p.Floor)
				}
			}
			require.Equal(t, want, max(table.Floor(), table.PrefixFloors().Of([]byte(key))))
			require.LessOrEqual(t, len(table.PrefixFloors()), MaxPrefixFloors)
		}
		require.Equal(t, least == 8, table.Floor() != 0)
	}
}
