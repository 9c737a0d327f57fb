package node

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestConnectionsWithin(t *testing.T) {
	for files, want := range map[uint64]uint64{0: 1, 27: 1, 28: 1, 64: 19, 1024: 870, 1 << 20: 1<<20 - 1050, math.MaxUint64: math.MaxUint64 - 1050} {
		require.Equal(t, want, connectionsWithin(files, 2), files)
	}
}
