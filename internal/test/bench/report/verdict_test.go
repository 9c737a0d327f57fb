package report

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlyADifferenceThatRepeatsHasAWinner(t *testing.T) {
	repeat := func(v float64, rounds int) []float64 { return slices.Repeat([]float64{v}, rounds) }
	for name, c := range map[string]struct {
		own  []float64 // the rival has 110 in each round
		want verdict
	}{
		"no rounds":                 {nil, noClearDifference},
		"one round":                 {repeat(1, 1), oneRound},
		"four rounds":               {repeat(1, 4), noClearDifference},
		"five rounds":               {repeat(1, 5), weWin},
		"a tenth":                   {repeat(100, 5), weWin},
		"less than a tenth":         {repeat(101, 5), noClearDifference},
		"four of five agree":        {[]float64{1, 1, 999, 1, 1}, weWin},
		"three of five agree":       {[]float64{1, 1, 999, 999, 1}, noClearDifference},
		"a tie does not agree":      {[]float64{1, 1, 110, 110, 1}, noClearDifference},
		"eight of nine agree":       {append(repeat(1, 8), 999), weWin},
		"seven of nine agree":       {append(repeat(1, 7), 999, 999), noClearDifference},
		"one stall is no loss":      {[]float64{110, 109, 9999, 111, 112}, noClearDifference},
		"the rival wins by a tenth": {repeat(121, 5), rivalWins},
	} {
		rival := repeat(110, len(c.own))
		require.Equal(t, c.want, judge(lessIsBetter, c.own, rival), name)
		require.Equal(t, c.want, judge(moreIsBetter, rival, c.own), name)
	}
}

func TestOnlyRoundsOfTheSameNumberAreCompared(t *testing.T) {
	slowing := []float64{10, 20, 40, 80, 160}
	require.Equal(t, weWin, judge(lessIsBetter, slowing, []float64{12, 24, 48, 96, 192}))
	require.Equal(t, noClearDifference, judge(lessIsBetter, slowing, []float64{192, 96, 48, 24, 12}))
	require.Equal(t, oneRound, judge(lessIsBetter, slowing, []float64{1}))
}
