package system

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/process"
)

// What the tests of the disk tier, of warm restarts and of moved values share.

const (
	valueBytes  = 8 << 10
	valueShards = 8
	// beyondMemory values are half as many again as a node of withTier has memory for.
	beyondMemory = 1500
)

// warmNode has no time limit that a busy machine reaches. The flags override that.
func warmNode(flags ...string) process.Options {
	defaults := map[string]any{
		"--shards": valueShards, "--session-ttl": longSession, "--stop-delay": "0s", "--drain-timeout": "50s", "--warm-restart": "15m",
	}
	for name, value := range defaults {
		if !slices.Contains(flags, name) {
			flags = append(flags, name, fmt.Sprint(value))
		}
	}
	return process.Options{Flags: flags}
}

func withTier(dir string) []string {
	return []string{"--memory", "16MiB", "--max-item-size", "64KiB", "--disk", dir, "--disk-size", "64MiB"}
}

func numbered(prefix string, n int) (keys []string) {
	for i := range n {
		keys = append(keys, fmt.Sprint(prefix, i))
	}
	return keys
}

func valueOf(key string) string { return strings.Repeat(key+".", valueBytes/len(key))[:valueBytes] }

// eachKey sends a request for each key, some at a time, and repeats those that were unavailable. It returns the keys whose reply
// was HD, or their value. Only EN is allowed otherwise.
func eachKey(t *testing.T, p *process.Process, keys []string, request func(key string) string) (done []string) {
	t.Helper()
	c := dial(t, p.Listen)
	defer c.Close()
	r, value := bufio.NewReaderSize(c, 64<<10), make([]byte, valueBytes+2)
	for keys = slices.Clone(keys); len(keys) > 0; {
		some := keys[:min(len(keys), 32)]
		keys = keys[len(some):]
		var requests bytes.Buffer
		for _, key := range some {
			requests.WriteString(request(key) + "\r\n")
		}
		_, err := requests.WriteTo(c)
		require.NoError(t, err)
		for _, key := range some {
			line, err := r.ReadString('\n')
			require.NoError(t, err)
			switch {
			case strings.HasPrefix(line, "SERVER_ERROR unavailable"):
				keys = append(keys, key)
				time.Sleep(time.Millisecond)
			case strings.HasPrefix(line, "HD"):
				done = append(done, key)
			case line != "EN\r\n":
				require.Equal(t, fmt.Sprintf("VA %d\r\n", valueBytes), line)
				_, err := io.ReadFull(r, value)
				require.NoError(t, err)
				require.True(t, string(value[:valueBytes]) == valueOf(key), "%s has the value %.40q", key, value)
				done = append(done, key)
			}
		}
	}
	return done
}

func storeValues(t *testing.T, p *process.Process, keys []string) []string {
	t.Helper()
	eachKey(t, p, keys, func(key string) string { return fmt.Sprintf("ms %s %d\r\n%s", key, valueBytes, valueOf(key)) })
	return keys
}

func invalidateValues(t *testing.T, p *process.Process, keys []string) {
	t.Helper()
	eachKey(t, p, keys, func(key string) string { return "ld " + key })
}

// hitsOf reads keys, and returns how many have their value.
func hitsOf(t *testing.T, p *process.Process, keys []string) int {
	t.Helper()
	return len(eachKey(t, p, keys, func(key string) string { return "mg " + key + " v R0" })) // with R, an outage is not a miss
}

// lostToSlowDisk returns how many values the tier of a process has given up, as it may on a busy machine.
func lostToSlowDisk(t *testing.T, p *process.Process) int {
	return int(metric(t, p, `leasecache_disk_tier_not_admitted_total{reason="overflow"}`) + metric(t, p, "leasecache_disk_tier_read_timeouts_total"))
}

func awaitMetric(t *testing.T, p *process.Process, name string, least float64) {
	t.Helper()
	require.Eventually(t, func() bool { return metric(t, p, "leasecache_"+name) >= least }, patience, 20*time.Millisecond, name)
}

// tableFiles returns the files with rows in the directory of a tier.
func tableFiles(dir string) []string {
	files, _ := filepath.Glob(filepath.Join(dir, "*", "*.sst")) // the pattern is valid
	return files
}

// leasectl runs a command that must succeed, and returns all its output. The command user logs in with the node's own token,
// unless args have a certificate, which the token would override.
func leasectl(t *testing.T, p *process.Process, args ...string) string {
	t.Helper()
	if args[0] == "user" && p.TokenFile() != "" && !slices.Contains(args, "--tls-dir") {
		args = append(args, "--token-file", p.TokenFile())
	}
	cmd := exec.CommandContext(t.Context(), process.Binary(t, "leasectl"), append(args, "--server", p.Admin, "--timeout", patience.String())...)
	cmd.Env = append(cmd.Environ(), "GORACE=atexit_sleep_ms=0")
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%v: %s", args, out)
	return string(out)
}
