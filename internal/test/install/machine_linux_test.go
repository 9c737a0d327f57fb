package install

import (
	"bytes"
	"context"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/netlab"
	"github.com/leasecache/leasecache/internal/test/process"
)

const (
	repository = "../../../"
	patience   = 5 * time.Minute
)

// machine is a booted copy of the clean root, in a network that has only the machines of its test. The user ops has the
// packages in the home directory.
type machine struct {
	t                *testing.T
	name, addr, init string // init is the process id of its systemd
}

func cleanRoot(t *testing.T) string {
	process.NeedsInstalled(t, "the packages and a clean root")
	root := os.Getenv("LEASECACHE_CLEANROOT")
	if root == "" {
		t.Skip("needs the packages and a clean root: make package installs")
	}
	return root
}

// tool returns the path of a program.
func tool(t *testing.T, name string) string {
	path, err := process.LookPath(t, name)
	if err != nil && os.Getenv("LEASECACHE_REQUIRE_TOOLS") != "1" {
		t.Skip(err)
	}
	require.NoError(t, err)
	return path
}

// boot starts machines that know each other by name, and have these tools of the host.
func boot(t *testing.T, names []string, tools ...string) (machines []*machine) {
	root := cleanRoot(t)
	tool(t, "systemd-nspawn")
	dist, err := filepath.Abs(repository + "bin/dist")
	require.NoError(t, err)
	options := []string{"--bind-ro=" + dist + ":/mnt"}
	for _, name := range tools {
		options = append(options, "--bind-ro="+tool(t, name)+":/usr/local/bin/"+name)
	}
	lab, hosts := netlab.New(t, len(names)), ""
	for i, name := range names {
		m := &machine{t: t, name: name, addr: lab.Addr(i)}
		m.start(slices.Concat(lab.Under(i), []string{"unshare", "--pid", "--kill-child", "--mount-proc", "--cgroup", "./boot.sh", root, t.TempDir(), name}, options))
		machines, hosts = append(machines, m), hosts+m.addr+" "+name+"\n"
	}
	for _, m := range machines {
		m.await("systemctl is-active multi-user.target")
		// As Debian's installer writes it: the machine's own name is a loopback address.
		m.write("/etc/hosts", "127.0.0.1 localhost\n"+strings.Replace(hosts, m.addr+" ", "127.0.1.1 ", 1))
		m.run("ln -s /mnt/* .")
	}
	return machines
}

func (m *machine) start(command []string) {
	t := m.t
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	require.NoError(t, err)
	defer log.Close()
	group := controlGroup(t)
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Stdout, cmd.Stderr = log, log
	cmd.SysProcAttr = &syscall.SysProcAttr{UseCgroupFD: true, CgroupFD: int(group.Fd()), Pdeathsig: syscall.SIGKILL}
	require.NoError(t, cmd.Start())
	ended := make(chan struct{})
	go func() { _ = cmd.Wait(); close(ended) }()
	t.Cleanup(func() {
		if t.Failed() && m.init != "" {
			journal, _ := m.try("sudo journalctl -q -n 15 -o cat -t leasecached -t leasectl -t leasecache -t kube-apiserver -t prometheus")
			t.Logf("journal of %s:\n%s", m.name, journal)
		}
		_ = cmd.Process.Kill()
		<-ended
	})
	for deadline := time.After(patience); m.init == ""; {
		select {
		case <-ended:
			t.Fatalf("%s does not boot: %s", m.name, read(t, log.Name()))
		case <-deadline:
			t.Fatalf("%s hangs: %s", m.name, read(t, log.Name()))
		case <-time.After(50 * time.Millisecond):
			pids, _ := os.ReadFile(group.Name() + "/payload/init.scope/cgroup.procs")
			m.init, _, _ = strings.Cut(string(pids), "\n")
		}
	}
}

// controlGroup makes a group below that of the test.
func controlGroup(t *testing.T) *os.File {
	mount, err := exec.Command("findmnt", "--first-only", "--noheadings", "--types=cgroup2", "--output=TARGET").Output()
	require.NoError(t, err, "no control groups of version 2")
	_, own, _ := strings.Cut(read(t, "/proc/self/cgroup"), "0::")
	dir, err := os.MkdirTemp(strings.TrimSpace(string(mount))+strings.TrimSpace(own), "leasecache-test-")
	require.NoError(t, err)
	group, err := os.Open(dir)
	require.NoError(t, err)
	t.Cleanup(func() {
		_ = group.Close()
		// The machine's systemd outlives the killed parent for a moment, and makes and removes groups until then.
		require.Eventually(t, func() bool {
			events, _ := os.ReadFile(dir + "/cgroup.events")
			return bytes.Contains(events, []byte("populated 0"))
		}, patience, 10*time.Millisecond, dir)
		var dirs []string
		require.NoError(t, filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
			if err == nil && e.IsDir() {
				dirs = append(dirs, path)
			}
			return err
		}))
		for _, dir := range slices.Backward(dirs) {
			require.Eventually(t, func() bool { return os.Remove(dir) == nil }, patience, 10*time.Millisecond, dir)
		}
	})
	return group
}

// try runs a script as the user ops, up to the first command that fails, and returns its standard output.
func (m *machine) try(script string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, "nsenter", "--all", "--target", m.init,
		"setpriv", "--reuid=ops", "--regid=ops", "--init-groups", "--reset-env", "bash", "-ec", "cd\n"+script)
	var errs bytes.Buffer
	cmd.Stderr, cmd.WaitDelay = &errs, time.Second
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s%s", m.name, err, out, &errs)
	}
	return strings.TrimSpace(string(out)), err
}

func (m *machine) run(script string) string {
	m.t.Helper()
	out, err := m.try(script)
	require.NoError(m.t, err, script)
	return out
}

func (m *machine) fails(script, message string) {
	m.t.Helper()
	_, err := m.try(script)
	require.ErrorContains(m.t, err, message, script)
}

// await repeats a script until it succeeds.
func (m *machine) await(script string) {
	m.t.Helper()
	require.EventuallyWithT(m.t, func(c *assert.CollectT) {
		_, err := m.try(script)
		require.NoError(c, err, script)
	}, patience, 300*time.Millisecond)
}

// write makes a file of root.
func (m *machine) write(path, content string) {
	m.t.Helper()
	m.run("printf %s " + quote(content) + " | sudo install -D -m 644 /dev/stdin " + path)
}

// quote makes words for a shell.
func quote(words ...string) (line string) {
	for _, w := range words {
		line += " '" + strings.ReplaceAll(w, "'", `'\''`) + "'"
	}
	return line
}

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	return string(text)
}
