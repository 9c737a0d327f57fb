package control

import "time"

// Mono is a reading of a process's monotonic clock and Wall one of its wall clock, in
// nanoseconds. Two types keep them apart: a leader that waits by the wall clock can make two
// owners.
type (
	Mono int64
	Wall int64
)

// Reading is a reading of both clocks at one moment.
type Reading struct {
	Mono Mono
	Wall Wall
}

// Deadline is the end of something that a node holds, by both clocks.
type Deadline Reading

// deadline returns the end of something that lasts for length from a reading on.
func deadline(sent Reading, length time.Duration) Deadline {
	return Deadline{sent.Mono + Mono(length), sent.Wall + Wall(length)}
}

// Held reports whether the holder may still use what it holds. Either clock ends it. The monotonic one can stop while a machine
// sleeps, and the wall clock can be set; to stop too early is safe.
func (d Deadline) Held(now Reading) bool { return now.Mono < d.Mono && now.Wall < d.Wall }

// SurelyExpired reports whether enough time has passed for the party that waits. Only the monotonic clock counts. Otherwise a step of
// the waiting node's wall clock would end what others hold (schedule R2).
func SurelyExpired(since Mono, wait time.Duration, now Mono) bool { return now-since >= Mono(wait) }
