package reply

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// All goroutines look at the budget before any of them has counted its batch.
func TestUncountedBatchesLimitLargeValues(t *testing.T) {
	const goroutines, largest = 1000, 16 << 20
	b := NewBudget(100<<20, func() {})
	largeValues := 0
	for range goroutines {
		b.BeginBatch()
		if !b.MayGetTight(largest) {
			largeValues++
		}
	}
	require.Equal(t, 4, largeValues, "the last one passes half of the budget")
	require.Equal(t, FullBatch, b.Batch(), "small values keep their batches")
	require.False(t, b.Spent(), "no connection is closed for them")

	for range goroutines - 1 {
		b.EndBatch()
	}
	require.False(t, b.MayGetTight(100<<20), "a goroutine does not count its own batch")
}
