// Package watch delivers the events of memcached's command watch, and of the trace of a server.
//
// Commands report events to the [Hub], which queues them as lines for each [Watcher]. A watcher that does not read misses lines, and
// never delays a command.
package watch
