package report

import (
	"slices"
	"strings"
)

// marketPair is one of our stacks and its rival, which the results name.
type marketPair struct {
	own   string
	title string // precedes a situation in a table
}

var (
	oneNodePair = marketPair{"Leasecache, one node", "one node: "}
	mainPair    = marketPair{"Leasecache", "three nodes: "}
	durablePair = marketPair{"Leasecache, durable", "durable: "}
	standbyPair = marketPair{"Leasecache, loads on the standby", "standby: "}
)

func (p marketPair) rival(market goBenchmark) string {
	return setting(market.output, "rival of "+p.own)
}

// pooling is how the rounds of a measure become one figure.
type pooling int

const (
	medianOfRounds pooling = iota
	meanOfRequests         // a median would leave out the few rounds with a garbage collection
	totalOfRounds          // of a count, which is not judged
)

// measure is something that the marketplace records in each round.
type measure struct {
	title   string
	units   []string // their values are added
	pooling pooling
	better  direction
	format  func(float64) string
}

var (
	timelyRate   = measure{"timely replies a second", []string{"timely/s"}, medianOfRounds, moreIsBetter, thousands}
	slowestTime  = measure{"p99", []string{"p99-µs"}, medianOfRounds, lessIsBetter, duration}
	shopTime     = workPerRequest("the shop's time", duration, "instances-µs")
	cacheTime    = workPerRequest("the cache servers' time", duration, "cache-µs")
	primaryTime  = workPerRequest("the primary's time", duration, "primary-µs")
	standbyTime  = workPerRequest("the standby's time", duration, "standby-µs")
	databaseTime = workPerRequest("the databases' time", duration, "primary-µs", "standby-µs")
	wholeTime    = workPerRequest("all CPU time", duration, "instances-µs", "cache-µs", "primary-µs", "standby-µs")
	trips        = workPerRequest("round trips to the databases", factor, "trips")
	oldReads     = count("stale reads", "old")
	allReads     = count("among all reads", "reads")
	failures     = count("failed", "failed")
	shedRequests = count("failed by shedding", "shed")
	lostCarts    = count("lost carts", "lost-carts")
)

func workPerRequest(title string, format func(float64) string, units ...string) measure {
	return measure{title, units, meanOfRequests, lessIsBetter, format}
}

func count(title, unit string) measure {
	return measure{title, []string{unit}, totalOfRounds, lessIsBetter, thousands}
}

// rounds returns the value of each round of a case.
func (m measure) rounds(market goBenchmark, name string) []float64 {
	sums := slices.Clone(market.rounds(name, m.units[0]))
	for _, unit := range m.units[1:] {
		for i, value := range market.rounds(name, unit) {
			sums[i] += value
		}
	}
	return sums
}

// figure sums up the rounds of a case.
func (m measure) figure(market goBenchmark, name string) float64 {
	rounds := m.rounds(market, name)
	switch m.pooling {
	case totalOfRounds:
		return total(rounds)
	case meanOfRequests:
		requests := market.rounds(name, "requests")
		for i := range rounds {
			rounds[i] *= requests[i]
		}
		return total(rounds) / total(requests)
	}
	return spreadOf(rounds).middle
}

// match is a pair of stacks in one situation, and a row of the tables.
type match struct {
	marketPair
	market    goBenchmark
	situation string
}

// matches returns the rows of some pairs that have results.
func matches(market goBenchmark, pairs ...marketPair) (all []match) {
	for _, pair := range pairs {
		for _, name := range market.cases {
			situation, stack, _ := strings.Cut(name, "/")
			if stack == pair.own {
				all = append(all, match{pair, market, situation})
			}
		}
	}
	return all
}

func (x match) ownCase() string   { return x.situation + "/" + x.own }
func (x match) rivalCase() string { return x.situation + "/" + x.rival(x.market) }

func (x match) figures(m measure) (rival, own float64) {
	return m.figure(x.market, x.rivalCase()), m.figure(x.market, x.ownCase())
}

func (x match) judge(m measure) verdict {
	return judge(m.better, m.rounds(x.market, x.ownCase()), m.rounds(x.market, x.rivalCase()))
}

// label returns the first cell of the row, which says once for all cells if there was only one round.
func (x match) label() string {
	if x.judge(timelyRate) == oneRound {
		return x.title + x.situation + oneRound.remark()
	}
	return x.title + x.situation
}

// cell returns both figures of a measure, with the winner in bold.
func (x match) cell(m measure) string {
	rival, own := x.figures(m)
	left, right := m.format(rival), m.format(own)
	v := x.judge(m)
	switch {
	case m.pooling == totalOfRounds, v == oneRound:
	case v == rivalWins:
		left = "**" + left + "**"
	case v == weWin:
		right = "**" + right + "**"
	default:
		right += v.remark()
	}
	return left + " → " + right
}
