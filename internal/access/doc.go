// Package access authenticates clients and holds their rights.
//
//	rights.go     rights, by key prefix
//	document.go   the users that the nodes agree on
//	file.go       the users of memcached's authentication file
//	directory.go  combines both kinds of users on one node
//	login.go      checks a secret; guesses.go slows down clients that guess
//	crowd.go      limits the connections of clients that have not logged in
//	turns.go      limits the work that such clients cause
//	audit.go      the audit log of refusals and administrative actions
//
// The package does not know commands or routes: the server and the admin port decide which right a request needs.
package access
