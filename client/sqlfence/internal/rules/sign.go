package rules

import "github.com/cespare/xxhash/v2"

// Sign returns the number that stands for the description of a history. It is never 0. It is short, because each read carries it,
// and it must not change, because programs of two releases compare it.
func Sign(history string) uint64 { return max(xxhash.Sum64String(history)>>24, 1) }
