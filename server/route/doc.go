// Package route decides which node executes a request and whether a request may be retried, and
// encodes the replies between nodes. It does no I/O and reads no clock.
//
// The Go API of this package may change in any release.
package route
