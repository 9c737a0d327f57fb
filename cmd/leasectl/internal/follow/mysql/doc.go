// Package mysql lets a follower read the binary log of MySQL or MariaDB. A row invalidates its keys. Anything else flushes, unless it
// certainly concerns no followed table.
//
// Start with session.go, which is the follow.Stream, and decoder.go, which reads the events with the help of a catalog.
package mysql
