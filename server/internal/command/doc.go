// Package command executes the requests of a connection: it checks the client's rights, calls the owner of the shards, and composes
// the replies. What another node owns goes to package forward.
//
// A [Node] has what all connections share. Each connection has an executor, whether it comes from a client (client_conn.go) or from
// another node (peer_conn.go). Begin with the overview of the type executor, then follow a read through get.go. Each other group of
// commands is in a file cmd_*.go.
package command
