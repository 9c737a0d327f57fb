package system

import (
	"net"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/process"
)

// TestLeasectlCluster runs the command of `make cluster`. It shows a table with three nodes that share the
// shards, and stops them when it is interrupted or its terminal closes.
func TestLeasectlCluster(t *testing.T) {
	process.NeedsCluster(t)
	t.Parallel()
	process.Binary(t, "leasecached")                // leasectl starts the one beside itself
	ports := []int{0, 1, 2, 10, 11, 12, 20, 21, 22} // relative to --port: clients, admin and cluster of each node
	dir := filepath.Join(process.DataDir(t), "not", "there")
	// A test that nohup runs ignores SIGHUP, and so would leasectl. It does not inherit a handler.
	hangups := make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP)
	defer signal.Stop(hangups)
	for _, end := range []syscall.Signal{syscall.SIGINT, syscall.SIGHUP} { // the second time on the same directory
		port := process.ReservePorts(t, ports...)
		cmd := exec.Command(process.Binary(t, "leasectl"), "cluster", "--dir", dir, "--port", strconv.Itoa(port))
		cmd.Env = process.CleanEnv(cmd.Environ())
		var log process.Output
		cmd.Stdout, cmd.Stderr = &log, &log
		require.NoError(t, cmd.Start())
		ended := make(chan error, 1)
		go func() { ended <- cmd.Wait() }()
		t.Cleanup(func() { _ = cmd.Process.Signal(syscall.SIGTERM) })

		even := regexp.MustCompile(`(?s)n1 .* alive +34[12]\nn2 .* alive +34[12]\nn3 .* alive +34[12]\n`)
		require.Eventually(t, func() bool { return even.MatchString(log.String()) }, patience, 50*time.Millisecond, "%s", &log)
		require.NoError(t, cmd.Process.Signal(end))
		require.Eventually(t, func() bool { return strings.Contains(log.String(), "stopping") }, patience, time.Millisecond, "%s", &log)
		_ = cmd.Process.Signal(syscall.SIGTERM) // as a start script would; the stop may have ended
		select {
		case err := <-ended:
			require.NoError(t, err, "%s", &log)
		case <-time.After(patience):
			require.FailNow(t, "leasectl does not exit", "%s", &log)
		}
		for _, node := range []string{"n1", "n2", "n3"} {
			text, err := os.ReadFile(filepath.Join(dir, node+".log"))
			require.NoError(t, err)
			require.NotContains(t, string(text), "level=ERROR", "a clean stop is no error")
		}
		for _, offset := range ports {
			_, err := net.DialTimeout("tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(port+offset)), time.Second)
			require.Error(t, err, "the port is still open")
		}
	}
}
