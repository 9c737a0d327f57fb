package experiment

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWorstSecondBeginsAtAnyBatch(t *testing.T) {
	for _, counts := range [][]int{{1, 2, 9, 9}, {9, 1, 2, 9}, {9, 9, 1, 2}, {1, 2}} {
		require.Equal(t, 3, leastSum(counts, 2), counts)
	}
}
