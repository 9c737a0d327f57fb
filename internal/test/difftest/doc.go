// Package difftest sends the same streams of memcached commands to memcached and to leasecached and
// compares every byte of the replies.
//
// A stream is generated from a seed: random and malicious lines about a few keys, so that commands meet.
// It is sent step by step. A barrier follows each step, and both replies are read up to its reply. Three
// things are compared by their meaning: versions (a version of one server stands for one version of the
// other), TTLs and ages (with a tolerance of a second, as memcached's clock ticks once a second; of three
// until a fixed date).
//
// The table Deliberate lists the intended differences, each with its reason. The table Versions lists those
// between memcached 1.6.47, whose replies are the contract, and an older one that may be installed. Any
// other difference fails the test, which reduces it to the few steps that show it.
package difftest
