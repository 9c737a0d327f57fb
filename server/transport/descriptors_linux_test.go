package transport

import (
	"os"
	"regexp"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

func TestTheTableOfDescriptorsGrowsAtTheStart(t *testing.T) {
	const loops = 1
	server, _ := StartAdmitting(t, Admission{}, loops, false)
	status, err := os.ReadFile("/proc/self/status")
	require.NoError(t, err)
	size, err := strconv.ParseUint(string(regexp.MustCompile(`FDSize:\s*(\d+)`).FindSubmatch(status)[1]), 10, 64)
	require.NoError(t, err)
	var limit unix.Rlimit
	require.NoError(t, unix.Getrlimit(unix.RLIMIT_NOFILE, &limit))
	require.GreaterOrEqual(t, size, min(uint64(server.MaxConns)+otherDescriptors, limit.Cur))
}
