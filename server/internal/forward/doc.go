// Package forward sends requests to the nodes that own their keys, and puts the replies in the order of the client's connection.
//
// A [Node] knows the other nodes, and each connection has a [Conn]. A request takes one of four ways:
//
//   - [Conn.LeaveGap] is for plain reads. The keys of one owner travel together, and a key that no owner can serve is a miss.
//   - [Conn.Forward] is for any other request with one key.
//   - [Conn.BeginMultiGet] splits a gat or lease-get of several keys among their owners.
//   - [Node.BeginOnAllShards] is for flushes and tags, which concern every owner.
//
// All of them send through Node.call, and repeat by route.Retry. The package executes no command: that is the job of package command,
// on this node and on the owner.
package forward
