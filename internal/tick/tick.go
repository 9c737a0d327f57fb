// Package tick aligns periodic work, so that an idle process wakes up less often. A period begins at a
// multiple of its length on the wall clock, so the work of several nodes is aligned too. Setting the
// clock can shorten one period, but never lengthens one.
package tick

import "time"

// Next returns the time until the next period begins. It is more than 0 and at most the period.
func Next(every time.Duration) time.Duration { return every - Past(time.Now().UnixNano(), every) }

// Past returns how much of a period has passed at a reading of the wall clock, in nanoseconds.
func Past(wall int64, every time.Duration) time.Duration {
	return (time.Duration(wall)%every + every) % every // a reading can be negative
}
