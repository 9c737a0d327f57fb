//go:build !linux

package reply

import "math"

// Unread returns math.MaxInt: only successful writes show that the client reads.
func Unread(int) int { return math.MaxInt }

// Readable returns false: only a read shows that the client has sent more.
func Readable(int) bool { return false }
