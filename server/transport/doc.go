// Package transport carries the bytes of client connections: it listens, accepts, reads
// requests, writes replies, and closes connections that stall, are idle or hold too much memory. A
// Handler for each connection decides what the bytes mean.
//
// There are two transports, with the same Handler:
//
//   - event loops (loop*.go, Linux only): a goroutine reads, executes and writes for many
//     connections, in groups
//   - a goroutine for each connection (goroutine_conn.go)
//
// The path of a request through an event loop:
//
//	loop_linux.go        epoll reports the connections that sent something
//	loop_group_linux.go  all of them are read, then executed
//	loop_conn_linux.go   Handler.Feed executes what one connection sent
//	loop_write_linux.go  the replies of all of them are written
//
// If only one connection sent something, loop_conn_linux.go writes its replies at once.
//
// On a port with TLS a connection begins in tls_handshake.go, and continues in either transport. The
// limits are in admission.go (connections), probation.go (before the login) and loop_overload_linux.go.
//
// The Go API of this package may change in any release.
package transport
