// Package memory is the bounded store of values: keys, values and the header
// of each item, off the Go heap, under one budget that covers the index too.
//
// The store does not know leases, intents, shards or the protocol; it reads no
// clock and starts no goroutine. A value may vanish from it at any time
// (eviction, expiry) without notice: that is a miss. It never returns an older value
// than the last one put, or one that was deleted.
//
// A [Cache] is divided into partitions, each a store of its own. They take
// their memory from one pool (share.go). The concurrency rule, in order:
//
//  1. The caller owns one lock per partition and holds it during every call on
//     that [Partition], reads included: a read marks the item as used and frees
//     it when it has expired.
//  2. Bytes handed out by Get, Peek, Each and Walk alias the store. They may be
//     overwritten by the next call on the same partition, so they are copied
//     or written out before the lock is released.
//  3. [Cache.Stats] takes no lock and may be called at any time before Close.
//  4. The caller of [Cache.Resize] and [Cache.Balance] passes a function that holds those locks, one at a time.
//
// DESIGN.md beside this file has the layout and the reasons for it.
package memory
