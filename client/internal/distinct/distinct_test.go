package distinct

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestKeys(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for _, n := range []int{0, 1, 2, 100, 511, 512, 3000} {
		for _, choices := range []int{1, n + 1, 1 << 30} {
			given, want, wantPlaces := make([]string, n), []string{}, []int{}
			for i := range given {
				given[i] = strconv.Itoa(r.IntN(choices))
				if !slices.Contains(want, given[i]) {
					want = append(want, given[i])
				}
				wantPlaces = append(wantPlaces, slices.Index(want, given[i]))
			}
			if len(want) == n {
				wantPlaces = nil
			}
			before := slices.Clone(given)
			keys, places := Keys(given)
			require.Equal(t, want, keys)
			require.Equal(t, wantPlaces, places)
			require.Equal(t, before, given)
		}
	}
}
