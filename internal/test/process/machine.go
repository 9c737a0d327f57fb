package process

import "os"

// QuietMachine says whether the machine does nothing but this test. `make timed` promises that by
// LEASECACHE_QUIET_MACHINE=1.
//
// On a quiet machine a test checks the times that the documentation promises, and random runs are
// long. On any other one a slow reply says nothing about the product. There a test judges what load
// cannot change: the order of events, or a bound so far above the promised time that only a product
// without the feature misses it.
func QuietMachine() bool { return os.Getenv("LEASECACHE_QUIET_MACHINE") == "1" && !RaceEnabled }
