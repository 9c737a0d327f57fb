package postgres

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlyTheHeartbeatHasEnded(t *testing.T) {
	before := &snapshot{xmax: 10, running: []int64{7}}
	require.True(t, (&snapshot{xmax: 12, running: []int64{7, 10}}).addsOnly(before, 11))
	require.False(t, (&snapshot{xmax: 12, running: []int64{7}}).addsOnly(before, 11))
	require.False(t, (&snapshot{xmax: 11}).addsOnly(before, 10), "an older transaction has committed")
}
