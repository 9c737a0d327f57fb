package main

import (
	"bufio"
	"errors"
	"net"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// If this variable is set, the test binary runs the program, so that tests can check
// signals and exit codes of a real process.
const asProgram = "RUN_AS_LEASECACHED"

func TestMain(m *testing.M) {
	if os.Getenv(asProgram) != "" {
		go crashOnRequest(os.Stdin)
		main()
	}
	os.Exit(m.Run())
}

func program(t *testing.T, args ...string) *exec.Cmd {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), os.Args[0], args...)
	cmd.Env = append(os.Environ(), asProgram+"=1")
	return cmd
}

var serving = regexp.MustCompile(`msg=serving listen=(\S+) admin=(\S+)`)

// nodeIn returns the command of a node with this data directory, on free ports.
func nodeIn(t *testing.T, dir string, more ...string) *exec.Cmd {
	t.Helper()
	return program(t, append(more, "--data-dir", dir, "--cluster", "127.0.0.1:0", "--listen", "127.0.0.1:0", "--admin", "127.0.0.1:0")...)
}

// startProgram returns when the process serves. log waits for its end and returns its log.
func startProgram(t *testing.T, cmd *exec.Cmd) (addr, admin string, log func() string) {
	t.Helper()
	stderr, err := cmd.StderrPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	var lines []string
	for s := bufio.NewScanner(stderr); s.Scan(); {
		lines = append(lines, s.Text())
		if m := serving.FindStringSubmatch(s.Text()); m != nil {
			return m[1], m[2], func() string {
				for s.Scan() {
					lines = append(lines, s.Text())
				}
				return strings.Join(lines, "\n")
			}
		}
	}
	require.NoError(t, cmd.Wait(), strings.Join(lines, "\n"))
	t.Fatal("the program ended at once")
	return "", "", nil
}

func TestSignal(t *testing.T) {
	for _, signal := range []os.Signal{syscall.SIGTERM, os.Interrupt} {
		cmd := nodeIn(t, t.TempDir())
		addr, _, log := startProgram(t, cmd)
		conn, err := net.Dial("tcp", addr)
		require.NoError(t, err)
		_, err = conn.Write([]byte("version\r\n"))
		require.NoError(t, err)
		require.NoError(t, conn.SetReadDeadline(time.Now().Add(time.Minute)))
		line, err := bufio.NewReader(conn).ReadString('\n')
		require.NoError(t, err)
		require.Regexp(t, "^VERSION ", line)

		require.NoError(t, cmd.Process.Signal(signal))
		text := log()
		require.NoError(t, cmd.Wait(), text)
		require.Contains(t, text, "msg=stopped")
		require.NoError(t, conn.Close())
	}
}

func TestOnlyALateInterruptEndsAStop(t *testing.T) {
	cmd := nodeIn(t, t.TempDir(), "--stop-delay", "1h", "--drain-timeout", "1h")
	_, admin, log := startProgram(t, cmd)
	delayStop(t, admin)
	began := time.Now()
	go repeatSignal(cmd, os.Interrupt)
	text := log()
	var exit *exec.ExitError
	require.ErrorAs(t, cmd.Wait(), &exit)
	require.GreaterOrEqual(t, time.Since(began), time.Second)
	status, ok := exit.Sys().(syscall.WaitStatus)
	require.True(t, ok)
	require.Equal(t, syscall.SIGINT, status.Signal())
	require.NotContains(t, text, "msg=stopped")
}

func TestARepeatedSIGTERMNeverEndsAStop(t *testing.T) {
	cmd := nodeIn(t, t.TempDir(), "--stop-delay", "1500ms", "--drain-timeout", "1m")
	_, admin, log := startProgram(t, cmd)
	delayStop(t, admin)
	go repeatSignal(cmd, syscall.SIGTERM)
	text := log()
	require.NoError(t, cmd.Wait(), text)
	require.Contains(t, text, "msg=stopped")
	require.Equal(t, 1, strings.Count(text, "ignoring repeated signals"), text)
}

// delayStop acts as a load balancer, so that a stop waits for --stop-delay.
func delayStop(t *testing.T, admin string) {
	reply, err := http.Get("http://" + admin + "/readyz")
	require.NoError(t, err)
	require.NoError(t, reply.Body.Close())
}

// repeatSignal sends a signal until the process has ended.
func repeatSignal(cmd *exec.Cmd, signal os.Signal) {
	for cmd.Process.Signal(signal) == nil {
		time.Sleep(5 * time.Millisecond)
	}
}

func TestExitCodes(t *testing.T) {
	dir := t.TempDir()
	cmd := nodeIn(t, dir)
	addr, _, log := startProgram(t, cmd)
	ports := slices.Clip([]string{"--listen", "127.0.0.1:0", "--admin", "127.0.0.1:0", "--cluster", "127.0.0.1:0"}) // the default ports may be in use
	for name, c := range map[string]struct {
		args []string
		code int
		want string
	}{
		"a bad flag":         {[]string{"--memory", "x"}, 2, "--memory: "},
		"memcached's flag":   {[]string{"-m", "64"}, 2, "unknown flag: -m (--help lists all flags; for memcached's flags use: leasecached memcached ...)"},
		"too many shards":    {[]string{"--ephemeral", "--memory", "64MiB", "--shards", "65536", "--listen", "127.0.0.1:0", "--admin", "127.0.0.1:0"}, 2, "give the node 800 MiB, or create a new cluster with fewer shards"},
		"a second process":   {append(ports, "--data-dir", dir), 1, "use another --data-dir"},
		"a port in use":      {[]string{"--ephemeral", "--listen", addr, "--admin", "127.0.0.1:0"}, 1, "address already in use: use another port with --listen HOST:PORT"},
		"beyond loopback":    {append(ports, "--listen", ":0"), 2, "--insecure"},
		"an unusable folder": {append(ports, "--data-dir", dir+"/node.json"), 1, "not a directory"},
	} {
		out, err := program(t, append(c.args, "--log-level", "error")...).CombinedOutput()
		var exit *exec.ExitError
		require.True(t, errors.As(err, &exit), "%s: %v", name, err)
		require.Equal(t, c.code, exit.ExitCode(), "%s: %s", name, out)
		require.Contains(t, string(out), c.want, name)
		require.Regexp(t, `^leasecached: [^\n]+\n$`, string(out), name)
	}
	require.NoError(t, cmd.Process.Signal(syscall.SIGTERM))
	_ = log()
	require.NoError(t, cmd.Wait())
}
