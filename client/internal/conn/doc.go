// Package conn carries the client's requests to one node, over a few pipelined connections.
//
// A [Factory] makes a [Pool] for each node and kind of request, and a [Call] for requests that travel together. The pool dials, logs in
// and backs off. Its [Conn] writes the calls of many goroutines in batches, and matches each [Reply] with its request.
//
// The package neither chooses a node nor repeats a request, and does not know what a reply means.
package conn
