package holders

import "time"

const (
	// grace is the time that an acknowledgement may take beyond its round trips, without adding to the debt.
	grace = 10 * time.Millisecond
	// maxTrip is the longest round trip that counts as distance.
	maxTrip = 15 * time.Millisecond
	// maxDebt is the debt above which a holder gets only short leases.
	maxDebt = 150 * time.Millisecond
	// repayment is how much longer it takes to repay a debt than to make it. So a holder stalls writers for 1 % of the time.
	repayment = 100
)

// debt is the time for which a holder has been late.
type debt struct {
	trip    time.Duration // the shortest time from a reply to the request that has acknowledged it
	charged time.Duration // waits that overlap count once
	repaid  time.Duration // when nothing is left
}

// charge reports whether a wait was late. A notice that finds no parked request takes two round trips.
func (d *debt) charge(from, to time.Duration) bool {
	due := from + grace + 2*d.trip
	if late := to - max(due, d.charged); late > 0 {
		d.charged = to
		d.repaid = max(d.repaid, to) + late*repayment
	}
	return to > due
}

func (d *debt) at(now time.Duration) time.Duration { return max(0, d.repaid-now) / repayment }
