package clients

import (
	"net"
	"os/exec"
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/process"
)

// A client with memcached's binary protocol soon gets an error, not a timeout, and the log has the reason. Text clients
// are not affected.
func TestBinaryClientIsRejected(t *testing.T) {
	process.NeedsInstalled(t, "other clients")
	t.Parallel()
	if command(t, time.Minute, "memccat", "--version").Run() != nil {
		absent(t, "libmemcached-tools", "libmemcached-tools")
		return
	}
	p := process.Start(t, process.Options{})
	begun := time.Now()
	out, err := command(t, 20*time.Second, "memccat", "--binary", "--servers="+p.Listen, "k").CombinedOutput()
	var exit *exec.ExitError
	require.ErrorAs(t, err, &exit, "%s", out)
	require.Equal(t, 1, exit.ExitCode(), "it did not exit by itself: %s", out)
	require.Less(t, time.Since(begun), 10*time.Second)
	reasons := func() int { return len(regexp.MustCompile(`(?im)^.*binary.*$`).FindAllString(p.Log(), -1)) }
	require.Eventually(t, func() bool { return reasons() > 0 }, time.Minute, time.Millisecond)
	require.Equal(t, 1, reasons(), "one line has the reason")

	host, port, err := net.SplitHostPort(p.Listen)
	require.NoError(t, err)
	program{args: []string{"memcping", "--servers=HOST:PORT"}}.run(t, "", server{host: host, port: port})
}
