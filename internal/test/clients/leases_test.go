package clients

import (
	"bytes"
	"io"
	"net"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/process"
)

// TestLeases runs the programs of docs/reference/protocol-examples.md that use leases without a client library.
func TestLeases(t *testing.T) {
	process.NeedsInstalled(t, "other clients")
	for name, args := range map[string][]string{
		"Python": {python, "-B", "../../../docs/examples/leases.py"},
		"Node":   {"node", "../../../docs/examples/leases.mjs"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if _, err := process.LookPath(t, args[0]); err != nil {
				absent(t, name, name)
				return
			}
			s := startLeasecached(t)
			start := func() (output *bytes.Buffer, wait func() error) {
				cmd := command(t, 2*time.Minute, args[0], append(args[1:], s.address())...)
				output = new(bytes.Buffer)
				cmd.Stdout, cmd.Stderr = output, output
				require.NoError(t, cmd.Start())
				return output, cmd.Wait
			}

			output, wait := start()
			require.NoError(t, wait(), "%s", output)
			require.Equal(t, "10\n11\n", output.String(), "the value of the database, before and after the write")
			require.Regexp(t, `(?s)STAT lease_granted 2\r.*STAT lease_filled 2\r.*STAT lease_invalidated 1\r`, talk(t, s, "stats"))
			require.Equal(t, "VA 2 t3600\r\n11\r\n", talk(t, s, "lg product:1 v t p"))

			// Another reader has the lease. The program waits for its value.
			talk(t, s, "delete product:1")
			lease := regexp.MustCompile(`L\d+`).FindString(talk(t, s, "lg product:1 e60000"))
			require.NotEmpty(t, lease)
			output, wait = start()
			require.Eventually(t, func() bool { return strings.Contains(talk(t, s, "stats"), "STAT lease_parked 1\r\n") }, time.Minute, 10*time.Millisecond)
			require.Equal(t, "HD\r\n", talk(t, s, "ls product:1 1 "+lease+"\r\n9"))
			require.NoError(t, wait(), "%s", output)
			require.Equal(t, "9\n11\n", output.String())
		})
	}
}

// talk sends requests over a new connection and returns the replies.
func talk(t *testing.T, s server, requests string) string {
	t.Helper()
	conn, err := net.Dial("tcp", s.address())
	require.NoError(t, err)
	defer conn.Close()
	require.NoError(t, conn.SetDeadline(time.Now().Add(time.Minute)))
	_, err = io.WriteString(conn, requests+"\r\nquit\r\n")
	require.NoError(t, err)
	replies, err := io.ReadAll(conn)
	require.NoError(t, err)
	return string(replies)
}
