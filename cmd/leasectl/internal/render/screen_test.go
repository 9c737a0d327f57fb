package render

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRedrawFitsTheTerminal(t *testing.T) {
	var out strings.Builder
	s := &Screen{w: &out, terminal: true, width: 80, height: 5}
	for range 10 {
		s.Line(Plain, "text")
	}
	require.NoError(t, s.Redraw())
	require.Equal(t, 4, strings.Count(out.String(), "\n"), "one more would scroll")
}
