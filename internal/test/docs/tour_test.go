package docs

import (
	"fmt"
	"os"
	"os/exec"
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

var (
	anyToken = regexp.MustCompile(`\d{13,}`)
	// varying matches what differs from run to run: times, nodes, ports and tokens.
	varying = regexp.MustCompile(`\w{3} +\d+ [\d:.]{12}|via n\d|\bn\d\b|:\d{4,5}\b|\b[\d.m]+s\b|\d{13,}`)
)

// tour is a run of docs/tour.md.
type tour struct {
	t        *testing.T
	programs map[string]string
	cluster  *exec.Cmd
	terminal process.Output // of the cluster
}

// TestTour runs the commands of docs/tour.md, and compares their output with the page.
func TestTour(t *testing.T) {
	process.NeedsCluster(t)
	r := startTour(t)
	tokens := make(map[string]string) // the real one for each on the page
	var highest uint64
	for _, step := range strings.Split(strings.Join(codeBlocks(t, "tour.md", "console"), ""), "$ ")[1:] {
		command, want, _ := strings.Cut(step, "\n")
		got := r.run(anyToken.ReplaceAllStringFunc(command, func(shown string) string { return tokens[shown] }))
		require.Equal(t, stableWords(want), stableWords(got), "%s\n%s", command, got)
		if strings.HasPrefix(want, "miss") {
			tokens[anyToken.FindString(want)] = anyToken.FindString(got)
			granted, err := strconv.ParseUint(anyToken.FindString(got), 10, 64)
			require.NoError(t, err)
			require.Greater(t, granted, highest)
			highest = granted
		}
	}
	require.Len(t, tokens, 3)
}

func stableWords(output string) []string { return strings.Fields(varying.ReplaceAllString(output, "")) }

func startTour(t *testing.T) *tour {
	process.Binary(t, "leasecached") // leasectl starts the one beside itself
	r := &tour{t: t, programs: map[string]string{
		"bin/leasectl": process.Binary(t, "leasectl"),
		"bin/tour":     filepath.Join(t.TempDir(), "tour"),
	}}
	out, err := exec.Command("go", "build", "-o", r.programs["bin/tour"], "../../../docs/examples/tour").CombinedOutput()
	require.NoError(t, err, "%s", out)

	port := process.ReservePorts(t, 0, 1, 2, 10, 11, 12, 20, 21, 22)
	r.cluster = exec.Command(r.programs["bin/leasectl"], "cluster", "--port", strconv.Itoa(port),
		"--flag=--memory=64MiB", "--flag=--session-ttl=10s") // a busy machine must not cause a takeover
	r.cluster.Env = process.CleanEnv(os.Environ())
	r.cluster.Stdout = &r.terminal
	require.NoError(t, r.cluster.Start())
	t.Cleanup(func() {
		require.NoError(t, r.cluster.Process.Signal(os.Interrupt))
		require.NoError(t, r.cluster.Wait())
	})
	t.Setenv("NODES", fmt.Sprintf("127.0.0.1:%d,127.0.0.1:%d,127.0.0.1:%d", port, port+10, port+20))
	t.Setenv("LEASECTL_SERVER", fmt.Sprint("127.0.0.1:", port+1))
	r.awaitTable(0, balanced)
	allVote := regexp.MustCompile(`(n\d +alive +(leads|yes) .*\n){3}`)
	require.Eventually(t, func() bool { return allVote.MatchString(r.run("bin/leasectl nodes")) }, time.Minute, time.Second)
	return r
}

const balanced = `(.* alive +34[12]\n){3}`

// awaitTable waits until the cluster's output after an offset matches.
func (r *tour) awaitTable(offset int, pattern string) {
	table := regexp.MustCompile(pattern)
	shown := func() bool { return table.MatchString(r.terminal.String()[offset:]) }
	require.Eventually(r.t, shown, process.ClusterTimeout, 50*time.Millisecond, "%s", &r.terminal)
}

func (r *tour) run(command string) (output string) {
	printed := r.terminal.String()
	switch command {
	case "kill -9 NODE_PID":
		owner := r.find(`(n\d) +granted`, r.run("bin/leasectl trace price:7"))
		r.kill(r.find(owner+` +\S+ +\S+ +(\d+)`, printed), syscall.SIGKILL)
		r.awaitTable(len(printed), `alive +512\n(.+\n)?.* alive +512\n`)
	case "kill -USR1 CLUSTER_PID":
		r.kill(r.find(`kill -USR1 (\d+)`, printed), syscall.SIGUSR1)
		r.awaitTable(len(printed), balanced)
	default:
		words := strings.Fields(command)
		out, _ := exec.Command(r.programs[words[0]], words[1:]...).CombinedOutput() // the page also shows errors
		return string(out)
	}
	return ""
}

func (r *tour) find(pattern, text string) string {
	match := regexp.MustCompile(pattern).FindStringSubmatch(text)
	require.NotNil(r.t, match, "%s in %s", pattern, text)
	return match[1]
}

func (r *tour) kill(pid string, signal syscall.Signal) {
	number, err := strconv.Atoi(pid)
	require.NoError(r.t, err)
	require.NoError(r.t, syscall.Kill(number, signal))
}
