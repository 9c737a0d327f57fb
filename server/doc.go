// Package server is the data plane of a node. It executes the commands of clients in the shards that this node owns, and forwards the
// other commands to their owners.
//
// [New] makes a [Server] from a [Config]. With a keeper of package shard/single the server owns all shards. In a cluster, the control
// plane tells it through [Host] which shards to serve.
//
// This package builds, connects and stops the parts of a node, and reports on them for package admin and for memcached's stats. A
// request passes only through the parts: transport carries its bytes, internal/command executes it, owner applies the rules of its
// key, and internal/forward sends it to another node. DESIGN.md has the mechanisms, and
// docs/design/architecture.md the whole picture.
//
// A program that embeds a server can rely on [New], [NoPort], [Server.Serve], [Server.Addr] and [Server.Stop], and on these fields of
// [Config]: Listen, Listener, Memory, MaxItem, Keeper, NoSuccessor and Logger. All other names are for leasecached. They may change in
// any release, as may the packages below this one.
package server
