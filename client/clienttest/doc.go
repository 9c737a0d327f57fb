// Package clienttest gives a test its own cache: a real server in the same process, without ports and files.
//
//	func TestPrice(t *testing.T) {
//		h := newHandler(db, clienttest.New(t))
//		…
//	}
//
// The cache and its clients end with the test. Tests may run in parallel, and in a bubble of testing/synctest, where
// time.Sleep also moves the clock of the cache.
//
// Each test cache is a new cluster with its own fence rows, so tests can share a database with each other. They must not share one
// with a running server, which would not see their writes. Each leaves 16 rows in leasecache_fence, with a cluster id that begins
// with "clienttest-".
//
// # Cached queries
//
// A test cache has no follower, so queries of package sqlcache always read the database, which needs no special settings. The statements of
// loaders are still examined, as if all tables were followed. With Options.Strict, one that could never be cached fails.
//
// # Options, time and faults
//
// [Start] is for tests that need more:
//
//	server := clienttest.Start(t)
//	server.Client(client.Options{Fencer: fence, Strict: true}) // a client; this installs the fence
//	server.Addr()                                              // an address, for a program that creates its own client
//	server.Advance(time.Hour)                                  // values expire
//	server.Flush()                                             // values are lost, as after a crash
//	server.SetFaults(clienttest.Faults{Away: true})            // the cache is unreachable
//	server.SetFaults(clienttest.Faults{Delay: time.Second})    // it is slow; with a minute, it hangs
//	server.SetFaults(clienttest.Faults{LoseReplies: true})     // requests are executed, but get no reply
//	server.SetFaults(clienttest.Faults{})                      // it is healthy again
//
// # Races
//
// A second client can reproduce these races:
//
//   - Another program is loading the value. Call GetWithLease for the key on the second client, and then run the code under test.
//   - A lease expires during the load. Inside the loader, advance the clock by a minute, and read the key with the second client.
//     The cache rejects the value of the first load.
//   - An intent expires during the write. Use a client.WriteFunc of your own. Before it calls InTx of the fence, let it advance the
//     clock by a minute, and read the key with a second client that has a Fencer. That client raises the fence, which then rejects
//     the write.
package clienttest
