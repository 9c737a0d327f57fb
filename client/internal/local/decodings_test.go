package local

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFewHitsLookOnceLookingHasStoppedPaying(t *testing.T) {
	var b Benefit
	const hits = 100_000
	share := func(pays bool) float64 {
		lookups := 0
		for range hits {
			if weight, looks := b.Weight(); looks {
				b.Add(weight, 60, pays)
				lookups++
			}
		}
		return float64(lookups) / hits
	}
	require.Equal(t, 1.0, share(true))
	require.Less(t, share(false), 0.3)
	require.InDelta(t, 1.0/sampling, share(false), 0.02)
	require.Greater(t, share(true), 0.9)
}
