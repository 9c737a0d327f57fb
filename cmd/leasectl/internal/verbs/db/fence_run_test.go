package db

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// After `leasectl flush --doubt` a thousand shards or more are reported as one number.
func TestReportFenced(t *testing.T) {
	var listed, counted int
	report := func(n int) {
		listed, counted = 0, 0
		reportFenced(make([]fenced, n), func(fenced) { listed++ }, func(n int) { counted = n })
	}
	report(maxListedShards)
	require.Equal(t, []int{maxListedShards, 0}, []int{listed, counted})
	report(maxListedShards + 1)
	require.Equal(t, []int{0, maxListedShards + 1}, []int{listed, counted})
}
