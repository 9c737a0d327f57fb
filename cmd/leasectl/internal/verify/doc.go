// Package verify compares the values of a cache with the database, while both are in use.
//
// Two reads, one of the cache and one of the database, prove nothing: a writer may come between them. So a value counts as
// different only after all of these steps:
//
//	1 the cache has the value, with version V
//	2 the primary has something else, in a snapshot that was opened after 1
//	3 the grace period passes
//	4 the primary still has something else, in a new snapshot
//	5 the cache still serves version V
//
// Versions never repeat, so by 5 nothing has invalidated the value since 1. Equal bytes would not prove that: the row may have
// changed and changed back, with a fill in between. Step 3 is for a writer without an intent, which has committed before 2 and has
// yet to invalidate. Step 4 is for a writer that stores in the cache before it commits. schedule_test.go has each of these orders.
//
// "Something else" must be certain too. A loader converts columns to the types of its program, so one value has many spellings. A cell
// holds a column independently of the driver, and the files equal*.go compare it with the cached JSON by value; see verdict.
//
// The package refuses a standby, but cannot recognize a replica that accepts writes, as with logical replication.
package verify
