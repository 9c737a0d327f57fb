package main

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/process"
)

// With few open files, clients get fewer connections and the admin port still replies.
func TestFewOpenFiles(t *testing.T) {
	process.NeedsLinux(t, "event loops, whose files this test counts")
	for name, args := range map[string][]string{
		"leasecached": {"--data-dir", t.TempDir(), "--threads", "2", "--listen", "127.0.0.1:0", "--admin", "127.0.0.1:0", "--cluster", "127.0.0.1:0"},
		"memcached":   {"memcached", "-u", "root", "-v", "-t", "2", "-l", "127.0.0.1", "-p", "-1"},
	} {
		t.Run(name, func(t *testing.T) {
			cmd := exec.CommandContext(t.Context(), "sh", append([]string{"-c", `ulimit -n 64 && exec "$0" "$@"`, os.Args[0]}, args...)...)
			cmd.Env = append(os.Environ(), asProgram+"=1")
			stderr, err := cmd.StderrPipe()
			require.NoError(t, err)
			require.NoError(t, cmd.Start())
			var log strings.Builder
			var ports []string
			for s := bufio.NewScanner(stderr); ports == nil && s.Scan(); {
				fmt.Fprintln(&log, s.Text())
				ports = serving.FindStringSubmatch(s.Text())
			}
			require.NotNil(t, ports, log.String())
			require.Contains(t, log.String(), "accepting fewer\" open_files=64 wanted=")
			require.Contains(t, log.String(), "max_connections=19\n")
			rest := make(chan string, 1)
			go func() { text, _ := io.ReadAll(stderr); rest <- string(text) }()

			for i := range 60 {
				nc, err := net.Dial("tcp", ports[1])
				require.NoError(t, err)
				defer nc.Close()
				require.NoError(t, nc.SetDeadline(time.Now().Add(time.Minute)))
				want := "MN\r\n"
				if i >= 19 {
					want = "ERROR Too many open connections\r\n"
				} else {
					_, err = io.WriteString(nc, "mn\r\n")
					require.NoError(t, err)
				}
				got, err := bufio.NewReader(nc).ReadString('\n')
				require.NoError(t, err)
				require.Equal(t, want, got, i)
			}
			if ports[2] != "none" {
				reply, err := http.Get("http://" + ports[2] + "/healthz")
				require.NoError(t, err)
				require.NoError(t, reply.Body.Close())
				require.Equal(t, http.StatusOK, reply.StatusCode)
			}
			require.NoError(t, cmd.Process.Signal(syscall.SIGTERM))
			require.NotContains(t, <-rest, "cannot accept")
			require.NoError(t, cmd.Wait())
		})
	}
}
