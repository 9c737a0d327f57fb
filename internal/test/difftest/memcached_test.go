package difftest

import (
	"bytes"
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/leasecache/leasecache/internal/test/process"
)

// memcached is a running memcached.
type memcached struct {
	addr  string
	patch int // 1.6.this
}

// findMemcached returns the path of the reference: MEMCACHED, or the installed one; "" if there is none.
func findMemcached(t testing.TB) string {
	t.Helper()
	path, err := process.LookPath(t, cmp.Or(os.Getenv("MEMCACHED"), "memcached"))
	if err == nil {
		return path
	}
	if os.Getenv("LEASECACHE_REQUIRE_MEMCACHED") == "1" || os.Getenv("MEMCACHED") != "" {
		t.Fatalf("memcached is required: %v", err)
	}
	t.Log("memcached is not installed: skipping the comparison with it")
	return ""
}

// startMemcached starts a memcached whose replies depend on the requests alone. It has enough memory for a test, so that it
// never evicts; one thread, so that versions grow; and no thread that moves items between lists, because incr changes a
// value in place only while no thread uses it. It ends with the test.
func startMemcached(t testing.TB, path string) *memcached {
	t.Helper()
	m := &memcached{}
	said, err := exec.Command(path, "-V").Output()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := fmt.Sscanf(string(said), "memcached 1.6.%d", &m.patch); err != nil {
		t.Fatalf("unknown version: %q", said)
	}
	ports := filepath.Join(t.TempDir(), "ports")
	args := []string{"-l", "127.0.0.1", "-p", "-1", "-U", "0", "-m", "1024", "-t", "1", "-o", "no_lru_maintainer"}
	if os.Geteuid() == 0 {
		args = append(args, "-u", "root")
	}
	cmd := exec.Command(path, args...)
	cmd.Env = append(os.Environ(), "MEMCACHED_PORT_FILENAME="+ports)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	t.Cleanup(func() {
		select {
		case err := <-ended:
			t.Errorf("%s ended early: %v", path, err)
		default:
			_ = cmd.Process.Kill() // it may have ended just now
			<-ended
		}
	})
	for deadline := time.Now().Add(process.StartTimeout); time.Now().Before(deadline); time.Sleep(5 * time.Millisecond) {
		text, err := os.ReadFile(ports)
		if err != nil || !bytes.Contains(text, []byte("\n")) {
			continue
		}
		if _, port, ok := strings.Cut(strings.TrimSpace(string(text)), "TCP INET: "); ok {
			port, _, _ = strings.Cut(port, "\n")
			m.addr = "127.0.0.1:" + port
			m.raise(t)
			return m
		}
	}
	t.Fatalf("%s did not start", path)
	return nil
}

// raise makes versions larger than the small ones that clients choose in the tests.
func (m *memcached) raise(t testing.TB) {
	t.Helper()
	c := conn{addr: m.addr}
	defer c.close()
	r, err := c.exchange(strings.Repeat("set raise 0 0 1 noreply\r\n1\r\n", 1000)+"delete raise noreply\r\n", &Step{})
	if err != nil || r.Closed || r.Silent {
		t.Fatalf("memcached does not reply: %v %q", err, r.Bytes)
	}
}

func startLeasecached(t testing.TB) string {
	t.Helper()
	return process.Start(t, process.Options{Flags: []string{"--memory", "512MiB", "--shards", "16"}}).Listen
}
