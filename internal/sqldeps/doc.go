// Package sqldeps finds out which tables and rows a statement for PostgreSQL reads. It also has what a follower and the programs with cached
// queries must agree on. Both link it, so it needs neither a driver nor a parser of SQL.
//
// A marker is a key with a random value. It stands for a table, or for the rows in which a column has one value, and the follower invalidates it
// when one of these changes. A loader reads the markers of a statement before it runs that, and they become parts of its value. So the value is
// a hit only while none of them was invalidated. A marker that is made again has another value, so eviction costs only a load.
//
// The tables come from the server's locks, and the rows from a plan. A scan that requires column = $1 is a lookup, and depends on one marker. A
// join c.id = o.customer_id is a lookup too, whose values a probe finds at each load: SELECT customer_id FROM orders WHERE id = ANY ($1). Any
// other scan depends on its whole table.
//
// The announcement is one more part of each such value. Only a follower fills it, and it invalidates it when the catalog changes. Without
// it, a program with the wrong namespace or database would make markers that nobody invalidates.
package sqldeps
