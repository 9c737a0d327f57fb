// Package follow reads the change log of a database, and invalidates the keys that each change concerns. The packages postgres and mysql below it
// have what differs between databases.
//
// A follower keeps no position. So it cannot fill the database's disk after its death, and a failover needs no preparation. In return each
// session begins with a flush. The tests of the schedules L show what each rule prevents.
//
// A row with NULL in a key column has no key, unless the id is a struct, where NULL stands for a nil field. PostgreSQL 15
// before 15.6, and 16 before 16.2, lose the old value of a column that was added with a default. A change of such a row
// flushes the rules that need the column.
//
//	database.go      what it needs of a database
//	mapping.go       what is followed; plan.go is an installation of that
//	follower.go      one session after the other
//	changes.go       turns changed rows into batches; repeat.go can invalidate them once more
//	apply.go         invalidates a batch once its transactions are visible
//	heartbeat.go     sends marks through the log
//	proof.go         turns heartbeats into proofs for the nodes; see package server/proof
//	announcement.go  lets programs cache queries; waits.go replies to their Wait
package follow
