package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/process"
)

func TestMain(m *testing.M) { os.Exit(process.Main(m)) }

func TestPythonVersions(t *testing.T) {
	for version, want := range map[string]string{
		"1.2.3":                         "1.2.3",
		"1.2.3-rc.1":                    "1.2.3rc1",
		"1.2.3-beta2":                   "1.2.3b2",
		"1.2.4-0.20260102030405-AB12-x": "1.2.4.dev0+0.20260102030405.ab12.x",
	} {
		require.Equal(t, want, pythonVersion(version))
	}
}

// Each program prints the first value twice if it has read through the cache.
const (
	djangoReader = `
import sys, django.conf
django.conf.settings.configure(CACHES={"default": {"BACKEND": "leasecache_django.Leasecache", "LOCATION": sys.argv[1],
    "KEY_PREFIX": sys.argv[2], "OPTIONS": {"timeout": 60}}})
from django.core.cache import cache
print(cache.get_or_set("k", lambda: "first"), cache.get_or_set("k", lambda: "second"))`
	nodeReader = `
import { Leasecache } from 'leasecache'
const cache = new Leasecache({ addresses: [process.argv[1]], timeout: 60_000 })
console.log(await cache.get('k', () => 'first'), await cache.get('k', () => 'second'))`
)

func TestClientPackagesInstall(t *testing.T) {
	process.NeedsInstalled(t, "pip and npm")
	tools := os.Getenv("LEASECACHE_PYTHON_BIN")
	if tools == "" {
		require.NotEqual(t, "1", os.Getenv("LEASECACHE_REQUIRE_CLIENTS"), "LEASECACHE_PYTHON_BIN is not set")
		t.Skip("needs npm, and Python with django, pip and setuptools in LEASECACHE_PYTHON_BIN")
	}
	node, dir := process.Start(t, process.Options{}), t.TempDir()
	run := func(name string, args ...string) string {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), name, args...)
		cmd.Dir, cmd.Stderr = dir, t.Output()
		out, err := cmd.Output()
		require.NoError(t, err, "%s %q: %s", name, args, out)
		return string(out)
	}
	t.Chdir("../..")
	packages, err := release{"1.2.4-0.20260102030405-0123456789ab", time.Now()}.clientPackages()
	require.NoError(t, err)
	for name, content := range packages {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), content, 0o600))
	}

	require.NoError(t, os.CopyFS(dir+"/clone/client/django", os.DirFS("client/django")))
	run("sh", "-ec", "cd clone; git init -q; git add .; git -c user.name=test -c user.email=test@example.com commit -qm test")
	for target, source := range map[string]string{
		"wheel": "./leasecache_django-1.2.4.dev0+0.20260102030405.0123456789ab-py3-none-any.whl",
		"git":   "git+file://" + dir + "/clone#subdirectory=client/django",
	} {
		run(tools+"/python", "-m", "pip", "install", "-q", "--no-index", "--no-build-isolation", "--root-user-action=ignore", "--target", target, source)
		require.Equal(t, "first first\n", run("env", "PYTHONPATH="+target, tools+"/python", "-c", djangoReader, node.Listen, target), target)
	}

	require.NoError(t, os.WriteFile(dir+"/package.json", []byte("{}"), 0o600))
	run("npm", "install", "--offline", "--no-audit", "--no-fund", "./leasecache_1.2.4-0.20260102030405-0123456789ab_node.tgz")
	require.FileExists(t, dir+"/node_modules/leasecache/leasecache.d.mts")
	require.Equal(t, "first first\n", run("node", "--input-type=module", "-e", nodeReader, node.Listen))
}
