package shard

import "github.com/cespare/xxhash/v2"

// Checksum is how a reader names a value that it cannot use. It is never 0. A collision only drops a value that was still good.
func Checksum(flags uint32, value []byte) uint64 { return max(xxhash.Sum64(value)^uint64(flags), 1) }
