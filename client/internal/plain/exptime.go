package plain

import (
	"math"
	"time"
)

// Seconds rounds up a duration that is not negative.
func Seconds(d time.Duration) int64 { return int64(d/time.Second + min(d%time.Second, 1)) }

// Exptime returns a TTL as the protocol has it, which reads more than 30 days as a date.
func Exptime(seconds int64) int64 {
	const longestRelative = 30 * 24 * 60 * 60
	if seconds > longestRelative {
		return min(time.Now().Unix()+seconds, math.MaxInt32)
	}
	return seconds
}

func exptimeAt(end time.Time) int64 {
	left := time.Until(end)
	if left <= 0 {
		return -1
	}
	return Exptime(Seconds(left))
}
