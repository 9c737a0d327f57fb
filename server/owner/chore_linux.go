package owner

import "golang.org/x/sys/unix"

// sleepBriefly sleeps for the thread's timer slack, 50 µs by default. time.Sleep would take a millisecond.
func sleepBriefly() { _ = unix.Nanosleep(&unix.Timespec{Nsec: 1}, nil) } // a signal only makes it shorter
