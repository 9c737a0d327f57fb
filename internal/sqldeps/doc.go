// Package sqldeps finds out which tables a statement for PostgreSQL reads. It also has what a follower and the programs with cached queries
// must agree on. Both link it, so it needs neither a driver nor a parser of SQL.
//
// A marker is a key with a random value, which the follower invalidates when its table changes. A loader reads the markers of a statement
// before it runs that, and they become parts of its value. So the value is a hit only while none of them was invalidated. A marker that is
// made again has another value, so eviction costs only a load.
//
// The announcement is one more part of each such value. Only a follower fills it, and it invalidates it when the catalog changes. Without
// it, a program with the wrong namespace or database would make markers that nobody invalidates.
//
//	keys.go      the markers, the announcement and the reply to a wait
//	catalog.go   the queries that follower and programs share
//	derive.go    from a statement to its tables, or to the reason why it cannot be cached
//	words.go     what the text of a statement or a view may call
//	clock.go     texts that read the clock
package sqldeps
