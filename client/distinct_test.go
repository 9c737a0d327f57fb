package client

import (
	"slices"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client/internal/conn"
)

func TestDistinct(t *testing.T) {
	for _, n := range []int{1, 100, conn.MaxBatch - 1, conn.MaxBatch, 3 * conn.MaxBatch} {
		var keys []string
		for i := range n {
			keys = append(keys, strconv.Itoa(n-i))
		}
		want := sorted(keys)
		require.Equal(t, want, sorted(distinct(keys)))
		for i := 0; i < n; i += 1 + n/20 {
			twice := append(slices.Clone(keys), keys[i])
			require.Equal(t, want, sorted(distinct(twice)))
			require.Equal(t, keys, twice[:n], "the caller's keys have changed")
		}
	}
}
