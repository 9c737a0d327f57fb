package clients

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/bradfitz/gomemcache/memcache"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/process"
)

// useCache stores an item, and reads it and another one. Some statistics appear with the first item.
func useCache(t *testing.T, s server) {
	t.Helper()
	c := memcache.New(s.address())
	c.Timeout = time.Minute
	defer c.Close()
	require.NoError(t, c.Set(&memcache.Item{Key: "there", Value: []byte("value")}))
	_, err := c.Get("there")
	require.NoError(t, err)
	_, err = c.Get("missing")
	require.ErrorIs(t, err, memcache.ErrCacheMiss)
}

// TestPrometheusExporter runs Prometheus' memcached_exporter of testdata/exporter/go.mod.
func TestPrometheusExporter(t *testing.T) {
	process.NeedsInstalled(t, "other clients")
	t.Parallel()
	exporter := filepath.Join(t.TempDir(), "memcached_exporter")
	build := goCommand(t, "build", "-C", "testdata/exporter", "-o", exporter, "github.com/prometheus/memcached_exporter/cmd/memcached_exporter")
	if said, err := build.CombinedOutput(); err != nil {
		absent(t, "memcached_exporter", "it with access to a Go module proxy ("+string(bytes.TrimSpace(said))+")")
		return
	}
	against(t, func(t *testing.T, s server) {
		useCache(t, s)
		log := launch(t, exporter, "--memcached.address", s.address(), "--web.listen-address", "127.0.0.1:0")
		address := await(t, log, `msg="Listening on" address=(\S+)`)
		reply, err := http.Get("http://" + address[1] + "/metrics")
		require.NoError(t, err)
		defer reply.Body.Close()
		body, err := io.ReadAll(reply.Body)
		require.NoError(t, err)
		require.Equal(t, http.StatusOK, reply.StatusCode, "%s", body)
		for _, line := range []string{
			`memcached_up 1`, `memcached_version\{version="1\.6\.\d+"\} 1`, `memcached_current_items 1`, `memcached_slab_mem_requested_bytes\{slab="1"\} \d+`,
			`memcached_commands_total\{command="set",status="hit"\} 1`, `memcached_commands_total\{command="get",status="miss"\} 1`,
		} {
			require.Regexp(t, `(?m)^`+line+`$`, string(body))
		}
		require.NotContains(t, log.String(), "level=ERROR")
	})
}

// TestCollectd runs Debian's collectd with its plugin for memcached.
func TestCollectd(t *testing.T) {
	process.NeedsInstalled(t, "other clients")
	t.Parallel()
	if command(t, time.Minute, "collectd", "-h").Run() != nil {
		absent(t, "collectd", "collectd-core")
		return
	}
	against(t, func(t *testing.T, s server) {
		useCache(t, s)
		dir := t.TempDir()
		config := filepath.Join(dir, "collectd.conf")
		require.NoError(t, os.WriteFile(config, fmt.Appendf(nil, `
Hostname "test"
BaseDir %[1]q
LoadPlugin memcached
LoadPlugin csv
<Plugin csv>
  DataDir "stderr"
</Plugin>
<Plugin memcached>
  <Instance "cache">
    Address %[2]q
    Port %[3]q
  </Instance>
</Plugin>
`, dir, s.host, s.port), 0o600))
		out := launch(t, "collectd", "-f", "-C", config)
		for _, line := range []string{
			`memcached_items-current \S+ [\d.]+:1\.0+`, `memcached_ops-misses \S+ [\d.]+:1`, `memcached_command-set \S+ [\d.]+:1`, `df-cache \S+ [\d.]+:[1-9][\d.]+:[1-9][\d.]+`,
		} {
			await(t, out, `(?m)^PUTVAL \S+/memcached-cache/`+line+`$`)
		}
	})
}

// launch starts a program that ends with the test, and collects its output.
func launch(t *testing.T, name string, args ...string) *process.Output {
	t.Helper()
	var out process.Output
	cmd := command(t, time.Minute, name, args...)
	cmd.Stdout, cmd.Stderr = &out, &out
	require.NoError(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait() // it reports the kill
	})
	return &out
}

// await waits for a pattern in the output, and returns what its groups match.
func await(t *testing.T, out *process.Output, pattern string) (found []string) {
	t.Helper()
	re := regexp.MustCompile(pattern)
	for end := time.Now().Add(time.Minute); found == nil; time.Sleep(5 * time.Millisecond) {
		found = re.FindStringSubmatch(out.String())
		require.True(t, found != nil || time.Now().Before(end), "%s is missing in:\n%s", pattern, out)
	}
	return found
}
