// Package reply keeps the replies of a connection in the order of its requests while some of
// them have to wait, and limits the memory that all connections hold.
//
//	Queue       the order of the replies of one connection
//	Slot        the reserved place of a reply that is not ready yet
//	ConnWriter  a Queue that blocks until the client has read its replies
//	Whole       a Queue whose replies are sent together, as one reply
//	Budget      the limit on the memory that all connections hold
//
// The package knows neither what a request means nor where a reply comes from.
//
// The Go API of this package may change in any release.
package reply
