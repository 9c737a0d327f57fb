// The race detector makes SQLite, which is written in Go here, many times slower. `make unraced` runs this test.

//go:build !race

package sqlfence_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client/sqlfence"
)

func TestABatchBeyondTheLimitOfParameters(t *testing.T) {
	ids := make([]int, 100_000)
	for i := range ids {
		ids[i] = i
	}
	onAll(t, func(t *testing.T, s *source, q func(string) string) {
		run(t, s.db, "CREATE TABLE item (id int PRIMARY KEY)", "INSERT INTO item VALUES (1), (70000), (99999)")
		found, err := sqlfence.QueryBatch(&s.Fence, q("SELECT id FROM item WHERE id IN (?)"), sqlfence.RowTo[int], itself)(ctx(t), ids)
		require.NoError(t, err)
		require.Equal(t, map[int]int{1: 1, 70000: 70000, 99999: 99999}, found)
	})
}
