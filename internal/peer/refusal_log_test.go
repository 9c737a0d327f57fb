package peer

import (
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestChangingReasonsDoNotFloodTheLog(t *testing.T) {
	r := newRefusalLog()
	now := time.Now()
	lines := func(hosts, texts int) (n int) {
		for i := range 1000 {
			if _, ok := r.Allow(strconv.Itoa(i%hosts), strconv.Itoa(i%texts), now); ok {
				n++
			}
		}
		return n
	}
	require.Equal(t, 1, lines(1, 1))
	require.Equal(t, maxRefusalLinesOfHost-1, lines(1, 1000))
	require.Equal(t, 1, lines(2, 1), "one host hides no other")
	now = now.Add(time.Minute)
	require.Equal(t, maxRefusalLines, lines(1000, 1000))
}
