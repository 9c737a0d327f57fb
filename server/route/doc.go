// Package route decides which node executes a request and whether a request may be retried, and
// encodes the replies between nodes. It does no I/O and reads no clock.
package route
