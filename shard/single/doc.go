// Package single is the keeper of a server that is no member of a cluster: an ephemeral node, or one that a program embeds.
//
// Such a program can rely on [Open], [Ephemeral], [Options] and [Keeper.Close]. All other names may change in any release.
//
// The nodes of a cluster agree through a log. A single node holds an exclusive lock
// on its directory instead: it is then the only process of the cluster, and every
// earlier one has ended. So a start takes a new epoch for every shard at once, without
// waiting. That needs a local file system, where a lock ends with its process.
//
// The state is small: the epoch of each shard, and whether its intents may still
// commit. Values and leases are never stored.
//
// The rules (rules.go) are pure steps from one state to the next. Keeper (keeper.go)
// applies them in batches and replies when a batch is on disk. Only file.go and lock.go
// do I/O; nothing reads a clock.
package single
