// Package checksum defines how a reader names a value that it cannot use, in the flag U of lg.
package checksum

import "github.com/cespare/xxhash/v2"

// Of is never 0. A collision only drops a value that was still good.
func Of(flags uint32, value []byte) uint64 { return max(xxhash.Sum64(value)^uint64(flags), 1) }
