// Package load sends requests to a server and checks the replies.
//
// A generator is one loop on one thread. It polls without sleeping, has no goroutines and allocates
// nothing while it measures. The server's write would have to wake a loop that sleeps, which costs the
// server time; clients on other machines cost it nothing of the kind.
//
// Where the kernel has io_uring, one system call reads from all ready connections, and another one
// sends to them. A server that does the same would otherwise be faster than the generator, and wait.
//
// Keys and values follow from a number ([AppendKey], [Value]), so each reply is checked to the byte
// without a copy of what was stored; only the flags of a [Path] are not. A server that misses what it holds, or sends a wrong reply, ends
// the run with an error.
//
// Closed loops ([Generator.Run]) keep every connection busy. Open loops ([Generator.RunOpen]) send at
// given times, and latency counts from then on, not from when a connection was free: a stall counts
// for all requests that came due during it.
package load
