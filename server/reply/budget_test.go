package reply

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// All goroutines look at the budget before any of them has counted its batch.
func TestUncountedBatchesMakeTheBudgetTight(t *testing.T) {
	b := NewBudget(8*LargestBatch, func() {})
	const goroutines = 100
	unlimited := 0
	for range goroutines {
		b.BeginBatch()
		if !b.Tight() {
			unlimited++
		}
	}
	require.Equal(t, 4, unlimited, "their largest batches fill half of the budget")
	require.False(t, b.Spent(), "no connection is closed for them")

	for range goroutines {
		b.EndBatch()
	}
	require.False(t, b.Tight())
}

func TestALoneBatchLeavesASmallBudgetLoose(t *testing.T) {
	b := NewBudget(LargestBatch, func() {})
	b.BeginBatch()
	require.Equal(t, FullBatch, b.Batch())
}
