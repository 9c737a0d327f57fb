package render

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestStreamTableKeepsItsColumns(t *testing.T) {
	var out strings.Builder
	table := NewStreamTable("A", "B")
	for _, cell := range []string{"wide", "x"} {
		table.Add(cell, 1)
		require.NoError(t, table.Flush(&out))
	}
	require.Equal(t, "A     B\nwide  1\nx     1\n", out.String())
}
