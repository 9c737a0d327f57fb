package process

import (
	"net"
	"os"
	"os/exec"
	"runtime"
	"testing"
	"time"
)

// The tests have two tiers. The quick one (`make test-short`; `make test` has its core) starts no database server, needs nothing
// installed, and leaves out the slow tests. `make test-all` runs everything. A test that does not belong to the quick tier
// begins with one of the calls in this file. Package database leaves out its servers by itself.

// NeedsTime skips a test in the quick tier because it waits or computes for several seconds.
func NeedsTime(t testing.TB) {
	t.Helper()
	skipIfQuick(t, "it takes several seconds")
}

// NeedsInstalled skips a test in the quick tier because it uses a program that is not part of Go or of this module.
func NeedsInstalled(t testing.TB, program string) {
	t.Helper()
	skipIfQuick(t, "it needs "+program)
}

// LookPath is exec.LookPath for tests. It skips the test in the quick tier, whose result must not depend on what happens to
// be installed.
func LookPath(t testing.TB, program string) (string, error) {
	t.Helper()
	NeedsInstalled(t, program)
	return exec.LookPath(program)
}

// NeedsCluster marks a test of what several real nodes do together. The quick tier skips it. So does the run on the other
// transport (`make transports`), because such a test does not depend on how clients connect.
func NeedsCluster(t testing.TB) {
	t.Helper()
	skipIfQuick(t, "it needs a cluster")
	if os.Getenv(transportVariable) != "" {
		t.Skip("the test does not depend on the transport")
	}
}

// NeedsQuiet marks a test that checks promised times, which it can do only on a QuietMachine. The quick tier skips it.
// `make timed` runs the tests whose own body has the statement process.NeedsQuiet(t).
func NeedsQuiet(t testing.TB) {
	t.Helper()
	skipIfQuick(t, "it checks times")
}

// NeedsLinux skips a test, or its rest, on other systems, which lack the feature.
func NeedsLinux(t testing.TB, feature string) {
	t.Helper()
	if runtime.GOOS != "linux" {
		t.Skipf("only Linux has %s", feature)
	}
}

// NeedsAddress skips a test if the machine lacks an IP address. Of 127.0.0.0/8, macOS has only 127.0.0.1.
func NeedsAddress(t testing.TB, ip string) {
	t.Helper()
	ln, err := net.Listen("tcp", net.JoinHostPort(ip, "0"))
	switch {
	case err == nil:
		_ = ln.Close()
	case os.Getenv("LEASECACHE_REQUIRE_LOOPBACK") == "1":
		t.Fatal(err)
	default:
		t.Skipf("this machine lacks the address %s: %v", ip, err)
	}
}

// EventLoops is the number of event loops for the server of a test. Only Linux has any.
func EventLoops() int {
	if runtime.GOOS != "linux" {
		return 0
	}
	return 2
}

func skipIfQuick(t testing.TB, because string) {
	t.Helper()
	if testing.Short() {
		t.Skipf("the quick tier leaves this test out, because %s; `make test-all` runs it", because)
	}
}

// QuietMachine says whether the machine does nothing but this test. `make timed` promises that by
// LEASECACHE_QUIET_MACHINE=1.
//
// On a quiet machine a test checks the times that the documentation promises, and random runs are
// long. On any other one a slow reply says nothing about the product. There a test judges what load
// cannot change: the order of events, or a bound so far above the promised time that only a product
// without the feature misses it.
func QuietMachine() bool { return os.Getenv("LEASECACHE_QUIET_MACHINE") == "1" && !RaceEnabled }

// CheckTime enforces a limit on real time, but only on a QuietMachine. The rest of its test can so run in any tier.
// `make timed` runs the tests whose own body calls it.
func CheckTime(t testing.TB, took, limit time.Duration) {
	t.Helper()
	if QuietMachine() && took >= limit {
		t.Fatalf("it took %v, and the limit is %v", took, limit)
	}
}
