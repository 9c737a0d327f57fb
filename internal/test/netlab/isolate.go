package netlab

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"testing"
)

// isolated names the variable that is 1 in a process that RanIsolated has started.
const isolated = "LEASECACHE_TEST_ISOLATED"

// RanIsolated runs the top-level test t in another process, whose network has only loopback, and gives t its result.
// It returns false if the caller has to run the test itself: in that process, and where no namespace can be made.
func RanIsolated(t testing.TB) bool {
	t.Helper()
	if os.Getenv(isolated) == "1" {
		return false
	}
	l := &Lab{name: fmt.Sprintf("lcl%d-%d", os.Getpid(), labs.Add(1))}
	defer l.close()
	space, err := l.space("alone")
	if err != nil {
		if os.Getenv(Required) == "1" {
			t.Fatalf("cannot make a network: %v", err)
		}
		return false
	}
	cmd := exec.Command("ip", "netns", "exec", space, os.Args[0], "-test.v", "-test.timeout=10m", "-test.run=^"+t.Name()+"$")
	cmd.Env = append(os.Environ(), isolated+"=1")
	out, err := cmd.CombinedOutput()
	ended := func(result string) bool { return bytes.Contains(out, []byte("\n--- "+result+": "+t.Name()+" ")) }
	switch {
	case err == nil && ended("SKIP"):
		t.Skipf("%s", out)
	case err != nil || !ended("PASS"):
		t.Fatalf("the isolated test did not pass: %v\n%s", err, out)
	}
	return true
}
