//go:build !race

package system

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/process"
	"github.com/leasecache/leasecache/server/admin/api"
)

// Five clients do harm at the same time, while nearly all reads hit. doctor names each cause, with its key or client.
func TestIncidentFaultyClients(t *testing.T) {
	process.NeedsCluster(t)
	t.Parallel()
	in := newIncident(t, onLoopback(2, "--max-connections", "40")...)
	finds := func(check, pattern string) {
		t.Helper()
		in.await("doctor reports "+check+" with "+pattern, func() error {
			var report struct{ Findings []api.Finding }
			out, _ := in.leasectl(0, "doctor", "-o", "json")
			require.NoError(t, json.Unmarshal([]byte(out), &report))
			for _, f := range report.Findings {
				if f.Check == check && regexp.MustCompile(pattern).MatchString(f.Problem+" "+f.Detail+" $ "+f.Command) {
					return nil
				}
			}
			return fmt.Errorf("%+v", report.Findings)
		})
	}

	t.Log("a script flushes, also without traffic")
	script := dial(t, in.Listen(1))
	require.Equal(t, []string{"OK", "OK", "OK"}, send(t, script, strings.Repeat("flush_all\r\n", 3), 3))
	finds("flush", "repeatedly: 3 times.* n2 got its last flush from "+script.LocalAddr().String())

	keepReading(t, in.Listen(0), "banner", 100)

	t.Log("a job invalidates each report while it is loaded")
	reader, job := dial(t, in.Listen(0)), dial(t, in.Listen(1))
	for i := range 20 {
		key := fmt.Sprint("report:", i%4)
		lease := tokenOf(t, send(t, reader, "lg "+key+" v\r\n", 1)[0])
		send(t, job, "ld "+key+"\r\n", 1)
		require.Equal(t, []string{"NS ri"}, send(t, reader, fmt.Sprintf("ls %s 1 L%d\r\nx\r\n", key, lease), 1))
	}
	finds("uncached", "4 keys such as report:.* writers invalidate.* "+job.LocalAddr().String()+".* leasectl --server "+in.Nodes[0].Admin+" trace report:")

	t.Log("a writer dies")
	writer := dial(t, in.Listen(0))
	for i := range 6 {
		tokenOf(t, send(t, writer, fmt.Sprintf("lw account:%d F e100\r\n", i), 1)[0])
	}
	require.NoError(t, writer.Close())
	finds("intents", "account:. came from "+writer.LocalAddr().String()+".* fence run --all")

	finds("hot-key", "banner")

	t.Log("a client leaks connections")
	for range 45 {
		dial(t, in.Listen(1))
	}
	finds("connections", "n2 has refused.* 40 come from 127.0.0.1")
}
