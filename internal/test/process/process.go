package process

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"
)

// Options says how a leasecached is started.
type Options struct {
	// Flags are the command line. Missing ones are added: --listen, --admin and --cluster
	// with free ports on loopback, --memory 64MiB, and --data-dir. With --ephemeral, neither
	// --data-dir nor --cluster is.
	Flags []string
	// Bare adds nothing to Flags.
	Bare bool
	// Env is added to the environment, as "NAME=value".
	Env []string
	// Dir is the working directory; empty: the test's own.
	Dir string
	// DataDir can be used for several processes, one after the other. If it is empty, a new
	// directory is made, and kept if the test fails.
	DataDir string
	// Under is a command that executes the one behind it in its own place, such as Lab.Under of
	// netlab.
	Under []string
	// TLS adds --tls-dir with the authority's node certificate, unless Flags have that flag. Process and
	// Cluster then connect as its administrator.
	TLS *CA
	// Program is the path of another leasecached than that of this source tree.
	Program string
	// Attributes are those of the process, such as Detached; nil: none.
	Attributes *syscall.SysProcAttr
}

// StartTimeout limits the start of a process, StopTimeout its end. Only a process that hangs
// reaches them, even on a busy machine.
const (
	StartTimeout = time.Minute
	StopTimeout  = time.Minute
)

// transportVariable sets --io of all processes.
const transportVariable = "LEASECACHE_TEST_IO"

// Process is a started leasecached.
type Process struct {
	Listen string // address of the clients' port
	Admin  string // address of the admin interface
	Peers  string // address for other nodes, or none

	ca     *CA // nil without TLS
	cmd    *exec.Cmd
	log    *Output
	ended  chan struct{} // closed when the process is gone
	status error         // of Wait; valid after ended is closed
}

// Start starts a leasecached and waits until it is ready. Otherwise the test fails. The process
// is killed when the test ends.
func Start(t TB, o Options) *Process {
	t.Helper()
	p, err := Launch(t, o)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// ForFollower returns the options of a node that a follower serves. Flushes and tags visit every shard, which takes twenty times
// as long under the race detector. On a busy machine, a follower's requests would then time out with the usual number of shards.
func ForFollower(flags ...string) Options {
	if RaceEnabled {
		flags = append([]string{"--shards", "32"}, flags...)
	}
	return Options{Flags: flags}
}

// Launch is like Start, but returns the error.
func Launch(t TB, o Options) (*Process, error) {
	t.Helper()
	p, err := Spawn(t, o)
	if err != nil {
		return nil, err
	}
	if err := p.awaitReady(); err != nil {
		_ = p.Kill() // err has the reason
		return nil, fmt.Errorf("%w\n%s", err, p.Log())
	}
	return p, nil
}

// Spawn starts a leasecached and does not wait, for processes that are expected to fail.
func Spawn(t TB, o Options) (*Process, error) {
	t.Helper()
	flags := o.Flags
	if !o.Bare {
		if o.DataDir == "" {
			o.DataDir = DataDir(t)
		}
		flags = withDefaults(flags, o.DataDir, func() string { return ReserveAddr(t) })
	}
	if o.TLS != nil && flagIn(flags, "--tls-dir") == "" && !o.Bare {
		flags = append(flags, "--tls-dir", o.TLS.Node)
	}
	if o.Program == "" {
		o.Program = Binary(t, "leasecached")
	}
	p := &Process{ca: o.TLS, log: &Output{}, ended: make(chan struct{})}
	command := append(append(slices.Clone(o.Under), o.Program), flags...)
	p.cmd = exec.Command(command[0], command[1:]...)
	p.cmd.Dir, p.cmd.SysProcAttr = o.Dir, o.Attributes
	p.cmd.Env = append(CleanEnv(os.Environ()), "LEASECACHED_STOP_DELAY=0s") // the tests poll /readyz as load balancers do
	p.cmd.Env = append(p.cmd.Env, o.Env...)
	if io := os.Getenv(transportVariable); io != "" && !o.Bare {
		p.cmd.Env = append(p.cmd.Env, "LEASECACHED_IO="+io)
	}
	p.cmd.Stdout, p.cmd.Stderr = p.log, p.log
	if err := p.cmd.Start(); err != nil {
		return nil, err
	}
	go func() {
		p.status = p.cmd.Wait()
		close(p.ended)
	}()
	t.Cleanup(func() {
		_ = p.Kill() // most have ended already
		if t.Failed() {
			t.Logf("log of process %d (%s):\n%s", p.cmd.Process.Pid, strings.Join(flags, " "), p.Log())
		}
	})
	return p, nil
}

// DataDir makes a data directory for the test. It is kept if the test fails.
func DataDir(t TB) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "leasecache-data-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("data kept in %s", dir)
			return
		}
		_ = os.RemoveAll(dir)
	})
	return dir
}

// withDefaults reserves the ports: clients of a process that has ended must not reach the server of another test.
func withDefaults(flags []string, dataDir string, reserveAddr func() string) []string {
	named := func(name string) bool {
		return slices.ContainsFunc(flags, func(f string) bool { return f == name || strings.HasPrefix(f, name+"=") })
	}
	out := slices.Clone(flags)
	if !named("--listen") {
		out = append(out, "--listen", reserveAddr())
	}
	if !named("--admin") {
		out = append(out, "--admin", reserveAddr())
	}
	if !named("--memory") {
		out = append(out, "--memory", "64MiB")
	}
	if !named("--data-dir") && !named("--ephemeral") {
		out = append(out, "--data-dir", dataDir)
	}
	if !named("--cluster") && !named("--ephemeral") {
		out = append(out, "--cluster", reserveAddr())
	}
	return out
}

// CleanEnv removes the settings of leasecached.
func CleanEnv(env []string) []string {
	return slices.DeleteFunc(slices.Clone(env), func(kv string) bool {
		return strings.HasPrefix(kv, "LEASECACHED_") || strings.HasPrefix(kv, "GOGC=")
	})
}

// awaitReady waits for the addresses in the log, then for /readyz.
func (p *Process) awaitReady() error {
	for deadline := time.Now().Add(StartTimeout); time.Now().Before(deadline); time.Sleep(5 * time.Millisecond) {
		select {
		case <-p.ended:
			return fmt.Errorf("leasecached ended before it served: %v", p.status)
		default:
		}
		if p.Admin == "" {
			at, ok := serving(p.Log())
			if !ok {
				continue
			}
			p.Listen, p.Admin, p.Peers = at.Listen, at.Admin, at.Peers
		}
		resp, err := p.HTTP().Get(p.URL("/readyz"))
		if err != nil {
			continue
		}
		resp.Body.Close()
		if resp.StatusCode == http.StatusOK {
			return nil
		}
	}
	_ = p.Signal(syscall.SIGQUIT) // its log gets the stacks of its goroutines
	_, _ = p.Wait(10 * time.Second)
	return fmt.Errorf("leasecached was not ready within %v", StartTimeout)
}

// Log returns what the process has written so far.
func (p *Process) Log() string { return p.log.String() }

// TakeLog is Log, but also frees the memory of the text. It is for runs that start thousands of processes.
func (p *Process) TakeLog() string { return p.log.take() }

// Overview is a part of the JSON of /api/v1/nodes.
type Overview struct {
	Leader    string
	Term      uint64
	DiskError string `json:"disk_error"`
	Nodes     []struct {
		ID    string
		Votes bool
	}
}

// Overview returns the cluster's state by this node.
func (p *Process) Overview() (o Overview, err error) {
	err = p.getJSON("/api/v1/nodes", &o)
	return o, err
}

// adminTimeout limits the wait for a reply of the admin interface.
const adminTimeout = 5 * time.Second

func (p *Process) getJSON(path string, reply any) error {
	client := p.HTTP()
	client.Timeout = adminTimeout
	resp, err := client.Get(p.URL(path))
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", path, resp.Status)
	}
	return json.NewDecoder(resp.Body).Decode(reply)
}

// Alive reports whether the process runs.
func (p *Process) Alive() bool {
	select {
	case <-p.ended:
		return false
	default:
		return true
	}
}

// Ended returns a channel that is closed when the process is gone.
func (p *Process) Ended() <-chan struct{} { return p.ended }

// PID returns the process id.
func (p *Process) PID() int { return p.cmd.Process.Pid }

// Signal sends a signal to the process.
func (p *Process) Signal(s syscall.Signal) error { return p.cmd.Process.Signal(s) }

// Wait waits for the end and returns the exit code, -1 after a signal.
func (p *Process) Wait(within time.Duration) (int, error) {
	select {
	case <-p.ended:
		return p.cmd.ProcessState.ExitCode(), nil
	case <-time.After(within):
		return 0, fmt.Errorf("process %d still runs after %v\n%s", p.cmd.Process.Pid, within, p.Log())
	}
}

// Stop stops the process by SIGTERM. Another exit code than 0 is an error.
func (p *Process) Stop() error {
	if err := p.Signal(syscall.SIGTERM); err != nil {
		return fmt.Errorf("stop: %w", err)
	}
	code, err := p.Wait(StopTimeout)
	if err != nil {
		return fmt.Errorf("stop: %w", err)
	}
	if code != 0 {
		return fmt.Errorf("stop: exit code %d\n%s", code, p.Log())
	}
	return nil
}

// Kill kills the process, if it runs, and waits for its end.
func (p *Process) Kill() error {
	if err := p.cmd.Process.Kill(); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return err
	}
	_, err := p.Wait(StopTimeout)
	return err
}
