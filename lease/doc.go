// Package lease holds the rules of one shard's keys: which reader may fill, which
// writers are open, what is stale, what is in doubt. DESIGN.md beside this file has the
// invariants, the decisions and an order for reading.
//
// The package is pure. Every call gets the time (nanoseconds of a monotonic clock, any
// origin), tokens come from the Sequence that a Table was made with, and values are kept
// by the owner's Store. So the calls alone decide a run, and every schedule that ever
// broke a rule is a script under testdata/.
//
// A Table does no locking. Its owner holds one lock over a check of its right to serve,
// the call, and the Store: check and effect are one critical section.
//
// A reader's right to fill a key is a lease; a writer announces a change by an intent. A
// fenced intent that expires becomes a doubt, which only a fence in the source, or the
// intent's own writer, can end.
//
// The Go API of this package may change in any release.
package lease
