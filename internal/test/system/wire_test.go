package system

import (
	"flag"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/desktop"
	"github.com/leasecache/leasecache/internal/test/process"
	"github.com/leasecache/leasecache/internal/test/wire"
)

func TestMain(m *testing.M) {
	flag.Parse()
	given := false
	flag.Visit(func(f *flag.Flag) { given = given || f.Name == "test.parallel" })
	if !given {
		if err := flag.Set("test.parallel", strconv.Itoa(parallelTests())); err != nil {
			panic(err)
		}
	}
	os.Exit(process.Main(m))
}

// parallelTests is the number of tests that run at a time. It does not depend on the number of cores, because
// most tests mostly wait. On a quiet machine they leave a core free, so that they can measure times.
func parallelTests() int {
	switch {
	case process.QuietMachine():
		return 3
	case process.RaceEnabled: // the race detector takes several times the CPU time
		return 4
	}
	return 12
}

// TestWire runs every script of testdata/wire against a new process.
func TestWire(t *testing.T) {
	process.Binary(t, "leasecached") // build it before the scripts run in parallel
	for name, script := range scripts(t, "*.txt") {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			require.NoError(t, script.Run(&daemon{t: t, dataDir: process.DataDir(t)}))
		})
	}
}

// TestWireAgainstMemcached runs the scripts of memcached's own commands against memcached, if it
// is installed. A script that fails there is wrong. The scripts classic45-… need the documented
// version or a later one; the others must pass on older ones, too.
func TestWireAgainstMemcached(t *testing.T) {
	process.NeedsInstalled(t, "memcached")
	path, patch := memcached(t)
	if path == "" {
		t.Log("no memcached: the classic scripts only run against leasecached")
		return
	}
	patterns := []string{"classic-*.txt"}
	if patch >= 45 {
		patterns = append(patterns, "classic45-*.txt")
	}
	for _, pattern := range patterns {
		for name, script := range scripts(t, pattern) {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				require.NoError(t, script.Run(&reference{t: t, path: path}))
			})
		}
	}
}

// TestMemcachedHoles checks that the scripts of the holes in memcached's leases find them: memcached
// must fail them.
func TestMemcachedHoles(t *testing.T) {
	process.NeedsInstalled(t, "memcached")
	path, patch := memcached(t)
	if path == "" {
		t.Log("no memcached: the scripts of the holes only run against leasecached")
		return
	}
	// Hole 6 needs a flag of leasecached, and 7 is not a hole of memcached.
	patterns := []string{"hole-1-*.txt", "hole-3-restart.txt", "hole-4-*.txt", "hole-5-*.txt"}
	if patch >= 27 {
		patterns = append(patterns, "hole-2-*.txt")
	}
	for _, pattern := range patterns {
		for name, script := range scripts(t, pattern) {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				err := script.Run(&reference{t: t, path: path})
				require.Error(t, err)
				t.Log(err)
			})
		}
	}
}

func scripts(t *testing.T, pattern string) map[string]*wire.Script {
	t.Helper()
	files, err := desktop.Glob(filepath.Join("testdata", "wire", pattern))
	require.NoError(t, err)
	require.NotEmpty(t, files)
	out := map[string]*wire.Script{}
	for _, file := range files {
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		name := strings.TrimSuffix(filepath.Base(file), ".txt")
		out[name], err = wire.Parse(filepath.Base(file), string(text))
		require.NoError(t, err)
	}
	return out
}

// daemon is a leasecached for a script. It keeps its data directory over restarts.
type daemon struct {
	t       *testing.T
	dataDir string
	process *process.Process
}

func (d *daemon) Start(flags []string) (string, error) {
	p, err := process.Launch(d.t, process.Options{Flags: flags, DataDir: d.dataDir})
	if err != nil {
		return "", err
	}
	d.process = p
	return p.Listen, nil
}

func (d *daemon) Stop() error             { return d.process.Stop() }
func (d *daemon) Kill() error             { return d.process.Kill() }
func (d *daemon) Logged(text string) bool { return strings.Contains(d.process.Log(), text) }

// reference is a memcached for a script.
type reference struct {
	t    *testing.T
	path string
	cmd  *exec.Cmd
}

func (r *reference) Start(flags []string) (string, error) {
	if len(flags) > 0 {
		return "", fmt.Errorf("the classic scripts take no flags, not %q", flags)
	}
	addr := process.ReserveAddr(r.t)
	_, port, err := net.SplitHostPort(addr)
	if err != nil {
		return "", err
	}
	r.cmd = exec.Command(r.path, "-l", "127.0.0.1", "-p", port, "-U", "0", "-u", "nobody")
	if err := r.cmd.Start(); err != nil {
		return "", err
	}
	r.t.Cleanup(func() { _ = r.Kill() }) // fails after a script that stopped it
	for deadline := time.Now().Add(process.StartTimeout); time.Now().Before(deadline); time.Sleep(5 * time.Millisecond) {
		if repliesToMN(addr) {
			return addr, nil
		}
	}
	return "", fmt.Errorf("memcached does not answer on %s", addr)
}

// repliesToMN reports whether a memcached replies at the address. Another program may listen there.
func repliesToMN(addr string) bool {
	c, err := net.DialTimeout("tcp", addr, time.Second)
	if err != nil {
		return false
	}
	defer c.Close()
	_ = c.SetDeadline(time.Now().Add(time.Second)) // if it fails, the calls below fail too
	if _, err := io.WriteString(c, "mn\r\n"); err != nil {
		return false
	}
	var reply [4]byte
	_, err = io.ReadFull(c, reply[:])
	return err == nil && string(reply[:]) == "MN\r\n"
}

func (r *reference) Stop() error { return r.Kill() }

func (r *reference) Kill() error {
	if err := r.cmd.Process.Kill(); err != nil {
		return err
	}
	_ = r.cmd.Wait() // reports the kill
	return nil
}

func (r *reference) Logged(string) bool { return false }
