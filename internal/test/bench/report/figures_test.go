package report

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSpread(t *testing.T) {
	in := []float64{9, 1, 5}
	require.Equal(t, spread{5, 1, 9}, spreadOf(in))
	require.Equal(t, []float64{9, 1, 5}, in, "the order of rounds is kept")
	require.Equal(t, spread{3, 1, 9}, spreadOf([]float64{5, 1, 9, 1}))
	require.False(t, spreadOf(nil).there())
}

func TestRatiosAreOfTheSameRound(t *testing.T) {
	of := func(a, b []float64) spread {
		return ratio(&Point{Values: map[string][]float64{CPU: a}}, CPU, &Point{Values: map[string][]float64{CPU: b}}, CPU)
	}
	// The machine was half as fast in the second round; the ratio was not.
	require.Equal(t, spread{2, 2, 2}, of([]float64{2, 4, 2}, []float64{1, 2, 1}))
	require.Equal(t, spread{2, 2, 2}, of([]float64{2, 4}, []float64{1}))
	require.Equal(t, spread{2, 2, 2}, of([]float64{5, 4}, []float64{0, 2}))
	require.False(t, of(nil, []float64{1}).there())
	require.False(t, ratio(nil, CPU, nil, CPU).there())
}

func TestRound(t *testing.T) {
	for in, want := range map[float64]float64{
		1.23456: 1.235, 123456: 123500, -0.000123456: -0.0001235, 0: 0, 1000: 1000, 99999: 100000, 0.1: 0.1, 1e9: 1e9,
	} {
		require.Equal(t, want, round(in, 4))
	}
	require.True(t, math.IsNaN(round(math.NaN(), 4)))
}

// By the medians of the times, the first point wins. By the median of the ratios, the second does.
func TestTimesAndTheirRatioNameOneWinner(t *testing.T) {
	a, b := &Point{Values: map[string][]float64{CPU: {2, 2, 8}}}, &Point{Values: map[string][]float64{CPU: {1, 4, 4}}}
	require.Equal(t, []float64{4, 3}, []float64{a.mean(CPU), b.mean(CPU)})
	require.Equal(t, spread{4.0 / 3, 0.5, 2}, timeRatio(a, b))
	require.False(t, timeRatio(nil, b).there())
}
