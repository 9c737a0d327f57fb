package install

import (
	"fmt"
	"os"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestBinaryAndSystemd(t *testing.T) {
	t.Parallel()
	m := boot(t, []string{"cache1"})[0]
	page := openPage(t, "install/README.md",
		"Load the image", "Certificates", "Run a node", "The first user", "Renew the certificates", "Remove the container")
	require.Contains(t, m.run(page("Install")), "leasecached v"+version(t)+" ")
	m.run(page("Try it"))
	checkManuals(t, m)
	m.run("cd /usr/local/share/doc/leasecache; grep -F '](operate/tls.md)' SECURITY.md; grep -F '](SECURITY.md)' guarantees.md")
	checkUnit(t, m, page)
	m.run(page("Remove"))
	require.Empty(t, m.run("find /usr/local -name '*leasec*'"))
}

func checkManuals(t *testing.T, m *machine) {
	require.Empty(t, m.run("zcat /usr/local/share/man/man1/leasec* | groff -man -Tutf8 -ww -z 2>&1"))
	require.Contains(t, m.run("man leasectl-fence-install"), "--postgres string")

	const completion = "set +e; . /usr/share/bash-completion/bash_completion; __load_completion leasectl; __load_completion leasecached; "
	require.Contains(t, m.run(completion+"complete -p leasectl"), "__start_leasectl")
	completed, manual := m.run(completion+`_leasecached leasecached --; echo "${COMPREPLY[@]}" .`), m.run("man leasecached")
	keys := regexp.MustCompile(`(?m)^#(\S+) = `).FindAllStringSubmatch(read(t, repository+"docs/reference/leasecached.toml"), -1)
	require.NotEmpty(t, keys)
	for _, key := range keys {
		require.Contains(t, completed, "--"+key[1]+" ")
		require.Regexp(t, `(?m)^ {7}--`+key[1]+`\s`, manual)
	}
}

func checkUnit(t *testing.T, m *machine, page func(string) string) {
	m.run(page("Run it as a service"))
	pid := m.service("MainPID")
	require.Regexp(t, `(?s)Uid:\t[1-9].*CapBnd:\t0+\n.*NoNewPrivs:\t1`, m.run("cat /proc/"+pid+"/status"))
	require.Regexp(t, `^ro,`, m.run("sudo findmnt --task "+pid+" --noheadings --output VFS-OPTIONS /"))
	require.Contains(t, m.talk("stats settings"), "maxconns 10000")
	if os.Getenv("LEASECACHE_REQUIRE_URING") == "1" {
		require.True(t, m.usesRing(), "the unit must allow io_uring")
	}
	m.run("sudo systemctl reload leasecached")
	m.talk("version")
	require.Equal(t, pid, m.service("MainPID"))

	// With this, the plain value below shows that a stop of the unit can save.
	m.run(`echo 'warm-restart = "15m"' | sudo tee -a /etc/leasecache/leasecached.toml`)

	// QUIT and ABRT crash the Go runtime in the same way as a panic does.
	for i, signal := range []string{"KILL", "QUIT", "ABRT"} {
		m.run("sudo systemctl kill --signal=" + signal + " leasecached")
		m.await(fmt.Sprintf("systemctl is-failed leasecached || systemctl show leasecached | grep -x NRestarts=%d", i+1))
		require.NotEqual(t, "failed", m.service("ActiveState"), "systemd must restart the node after SIG%s", signal)
		m.talk("version")
	}
	require.Regexp(t, `(?s)SIGQUIT: quit.*goroutine \d+.*status=6/ABRT`, m.run("sudo journalctl -o cat -u leasecached"))
	require.Equal(t, "STORED", m.talk("set k 0 0 4", "kept"))

	for _, heading := range []string{"Change a setting", "Change the unit", "Forbid io_uring"} {
		m.run(page(heading))
		require.Contains(t, m.talk("get k"), "kept", heading)
	}
	require.NotEmpty(t, m.run("sudo ls /srv/leasecache"))
	require.False(t, m.usesRing())

	process := m.service("InvocationID")
	m.run("ln -s /mnt new\n" + upgrade(t, "Binary"))
	require.NotEqual(t, process, m.service("InvocationID"))
	require.Contains(t, m.talk("get k"), "kept")

	// A wrong setting fails the start, and systemd does not try again.
	m.write("/etc/leasecache/leasecached.toml", "memory = 'much'\n")
	m.fails("sudo systemctl reset-failed leasecached; sudo systemctl restart leasecached", "exited with error code")
	require.Equal(t, "failed", m.service("SubState"))
	require.Equal(t, "2", m.service("ExecMainStatus"))
}
