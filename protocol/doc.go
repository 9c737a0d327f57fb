// Package protocol parses and composes the requests and replies of the wire, for servers
// and for clients. It defines all limits of the protocol. Its only state is a request that
// has not arrived completely. It does no I/O, reads no clock and imports only the
// standard library.
//
// A server keeps one Parser for each connection and calls Next on what it has
// read. It composes replies with the Append functions. A client composes requests with
// AppendRequest and keeps one ReplyParser for each connection.
//
// A verb is one row in the table of verb.go and one parse function in the file
// of its family.
//
// The wire protocol stays compatible, but the Go API of this package may change in any release.
package protocol
