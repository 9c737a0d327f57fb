package report

// verdict says whether a time or a rate has a winner.
type verdict int

const (
	noClearDifference verdict = iota
	oneRound
	weWin
	rivalWins
)

// direction is the way in which a measure gets better.
type direction int

const (
	lessIsBetter direction = iota
	moreIsBetter
)

const minRounds = 5

// rule is what judge does, for the pages.
const rule = "A time or a rate has a winner only if it has at least five rounds, four fifths of them agree, " +
	"and the medians differ by a tenth."

// judge compares our rounds with the rival's rounds of the same numbers.
func judge(better direction, own, rival []float64) verdict {
	rounds := min(len(own), len(rival))
	if rounds == 1 {
		return oneRound
	}
	if better == moreIsBetter {
		own, rival = rival, own
	}
	switch {
	case rounds < minRounds:
		return noClearDifference
	case isClearlyLess(own[:rounds], rival[:rounds]):
		return weWin
	case isClearlyLess(rival[:rounds], own[:rounds]):
		return rivalWins
	}
	return noClearDifference
}

// isClearlyLess reports whether a is below b in four fifths of the rounds, and b's median is a tenth above that of a.
func isClearlyLess(a, b []float64) bool {
	agreeing := 0
	for i := range a {
		if a[i] < b[i] {
			agreeing++
		}
	}
	return 5*agreeing >= 4*len(a) && 10*spreadOf(b).middle >= 11*spreadOf(a).middle
}

// remark returns what follows the figures of a comparison without a winner.
func (v verdict) remark() string {
	switch v {
	case noClearDifference:
		return ", no clear difference"
	case oneRound:
		return ", one round"
	}
	return ""
}

// judgeTimes compares a measure of two points in which less is better.
func judgeTimes(measure string, own, rival *Point) verdict {
	return judge(lessIsBetter, own.rounds(measure), rival.rounds(measure))
}
