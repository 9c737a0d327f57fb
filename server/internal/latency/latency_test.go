package latency

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestHistogram(t *testing.T) {
	var h Histogram
	require.Zero(t, h.Read().Quantile(0.99))
	h.Add(time.Millisecond, 90) // a bound belongs to its bucket
	before := h.Read()
	h.Add(time.Minute, 10)
	after := h.Read()
	require.Equal(t, 750*time.Microsecond, after.Quantile(0.45))
	require.Equal(t, 10*time.Second, after.Quantile(0.99))
	require.InEpsilon(t, time.Minute, after.Sub(before).Mean(), 0.001)
	require.Equal(t, before, before.Sub(after), "after a restart")
	require.EqualValues(t, 190, after.Add(before).Count())
}
