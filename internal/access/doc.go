// Package access knows who a client is and what it may do.
//
//	rights.go     rights, by key prefix
//	document.go   the users that the nodes agree on
//	file.go       the users of memcached's authentication file
//	directory.go  both together, as one node applies them
//	login.go      checks a secret; guesses.go slows down clients that guess
//	crowd.go      limits the connections of clients that are not known yet; turns.go, their work
//	audit.go      the record of refusals and administrative acts
//
// It knows neither commands nor routes: the server and the admin port decide which right a request needs.
package access
