package clients

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/database"
	"github.com/leasecache/leasecache/internal/test/process"
)

func TestMain(m *testing.M) {
	database.SideBySide(8)
	os.Exit(process.Main(m))
}

// program is a client and the program that uses it. HOST and PORT in args stand for those of the server.
type program struct {
	name    string
	probe   []string // exits with 0 if the client is installed
	install string   // the packages to install
	args    []string
	output  string // a pattern for its output
}

const (
	python        = "/usr/bin/python3" // another one on the PATH does not find Debian's packages
	spymemcached  = "/usr/share/java/spymemcached.jar"
	memcachedTool = "/usr/share/memcached/scripts/memcached-tool"
	allPassed     = `: \d+ passed, 0 failed\n$`
)

var programs = []program{
	{
		name: "memccapable", probe: []string{"memccapable", "-V"}, install: "libmemcached-tools",
		args: []string{"memccapable", "-a", "-h", "HOST", "-p", "PORT"}, output: `^(.*\[pass\]\n){27}All tests passed\n$`,
	},
	{
		name: "libmemcached-tools", probe: []string{"memccat", "--version"}, install: "libmemcached-tools",
		args: []string{"sh", "testdata/tools/app.sh", "HOST", "PORT"}, output: allPassed,
	},
	{
		name: "pymemcache", probe: []string{python, "-c", "import pymemcache"}, install: "python3-pymemcache",
		args: []string{python, "-B", "testdata/python/pymemcache_app.py", "HOST", "PORT"}, output: allPassed,
	},
	{
		name: "pylibmc", probe: []string{python, "-c", "import pylibmc"}, install: "python3-pylibmc",
		args: []string{python, "-B", "testdata/python/pylibmc_app.py", "HOST", "PORT"}, output: allPassed,
	},
	{
		name: "python-memcached", probe: []string{python, "-c", "import memcache"}, install: "python3-memcache",
		args: []string{python, "-B", "testdata/python/memcache_app.py", "HOST", "PORT"}, output: allPassed,
	},
	{
		name: "Cache::Memcached", probe: []string{"/usr/bin/perl", "-MCache::Memcached", "-e", "1"}, install: "libcache-memcached-perl",
		args: []string{"/usr/bin/perl", "testdata/perl/cache_memcached.pl", "HOST", "PORT"}, output: allPassed,
	},
	{
		name: "Cache::Memcached::Fast", probe: []string{"/usr/bin/perl", "-MCache::Memcached::Fast", "-e", "1"}, install: "libcache-memcached-fast-perl",
		args: []string{"/usr/bin/perl", "testdata/perl/cache_memcached_fast.pl", "HOST", "PORT"}, output: allPassed,
	},
	{
		name: "memcached-tool", probe: []string{"test", "-r", memcachedTool}, install: "memcached",
		args: []string{"/usr/bin/perl", "testdata/perl/memcached_tool.pl", "HOST", "PORT", memcachedTool}, output: allPassed,
	},
	{
		name: "php-memcached", probe: []string{"php", "-r", "exit(extension_loaded('memcached') ? 0 : 1);"}, install: "php-cli and php-memcached",
		args: []string{"php", "testdata/php/app.php", "HOST", "PORT"}, output: allPassed,
	},
	{
		name: "spymemcached", probe: []string{"java", "-cp", spymemcached, "testdata/java/Installed.java"}, install: "openjdk-17-jdk-headless and libspymemcached-java",
		args: []string{"java", "-cp", spymemcached, "testdata/java/App.java", "HOST", "PORT"}, output: allPassed,
	},
}

func TestPrograms(t *testing.T) {
	process.NeedsInstalled(t, "other clients")
	for _, p := range programs {
		t.Run(p.name, func(t *testing.T) {
			t.Parallel()
			if command(t, time.Minute, p.probe[0], p.probe[1:]...).Run() != nil {
				absent(t, p.name, p.install)
				return
			}
			against(t, func(t *testing.T, s server) { p.run(t, "", s) })
		})
	}
}

// TestNodePrograms installs the npm packages once, outside the repository.
func TestNodePrograms(t *testing.T) {
	process.NeedsInstalled(t, "other clients")
	t.Parallel()
	dir := t.TempDir()
	if said, err := command(t, 2*time.Minute, "sh", "testdata/node/install.sh", dir).CombinedOutput(); err != nil {
		absent(t, "the Node clients", "node and npm, with access to npm's registry ("+strings.TrimSpace(string(said))+")")
		return
	}
	for name, file := range map[string]string{"memcached": "memcached_app.js", "memcache-client": "memcache_client_app.js", "memcache": "memcache_app.mjs"} {
		t.Run("npm "+name, func(t *testing.T) {
			p := program{args: []string{"node", file, "HOST", "PORT"}, output: allPassed}
			against(t, func(t *testing.T, s server) { p.run(t, dir, s) })
		})
	}
}

// run runs the program in a directory against a server.
func (p program) run(t *testing.T, dir string, s server) {
	t.Helper()
	args := make([]string, len(p.args))
	for i, a := range p.args {
		args[i] = strings.NewReplacer("HOST", s.host, "PORT", s.port).Replace(a)
	}
	cmd := command(t, 2*time.Minute, args[0], args[1:]...)
	cmd.Dir = dir
	begun := time.Now()
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", out)
	require.Regexp(t, regexp.MustCompile(p.output), string(out))
	lines := strings.Split(strings.TrimSpace(string(out)), "\n")
	t.Logf("%s (%v)", lines[len(lines)-1], time.Since(begun).Round(time.Millisecond))
}

// command returns a command that is killed after the limit, which fails the test.
func command(t *testing.T, limit time.Duration, name string, args ...string) *exec.Cmd {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	t.Cleanup(cancel)
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.WaitDelay = time.Second // its child processes may keep its output open
	return cmd
}

// goCommand returns a go command that compiles without cgo, so that it can reuse what `make lint`
// and `make test-short` have compiled. `make race` turns cgo on, and with that setting the command
// would compile every package again, including leasecached and leasectl if its tests start them.
func goCommand(t *testing.T, args ...string) *exec.Cmd {
	t.Helper()
	const limit = 20 * time.Minute // above the timeout of go test, which shows where a test hangs
	cmd := command(t, limit, "go", args...)
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	return cmd
}

// absent logs that a client is not installed, or fails the test if it is required.
func absent(t *testing.T, what, install string) {
	t.Helper()
	if os.Getenv("LEASECACHE_REQUIRE_CLIENTS") == "1" {
		t.Fatalf("%s is not installed: install %s", what, install)
	}
	t.Logf("skipping %s, which is not installed: install %s", what, install)
}

// wrapper returns a new directory with a shell script named memcached, which has the given line.
func wrapper(t *testing.T, line string) string {
	t.Helper()
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "memcached"), []byte("#!/bin/sh\n"+line+"\n"), 0o700))
	return dir
}
