package system

import (
	"crypto/tls"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/certs"
	"github.com/leasecache/leasecache/internal/test/process"
)

func awaitRecords(t *testing.T, path string, patterns ...string) {
	t.Helper()
	require.EventuallyWithT(t, func(t *assert.CollectT) {
		records, _ := os.ReadFile(path)
		for _, want := range patterns {
			require.Regexp(t, want, string(records))
		}
	}, patience, 10*time.Millisecond)
}

func TestAuditLogHasHandshakesAndReloads(t *testing.T) {
	t.Parallel()
	ca, audit, file := process.NewCA(t), filepath.Join(t.TempDir(), "audit"), users(t, "ann:secret\n")
	require.NoError(t, os.Chmod(file, 0o644))
	p := process.Start(t, process.Options{TLS: ca, Flags: []string{"--audit-log", audit, "--auth-file", file}})
	require.Contains(t, p.Log(), "readable by all users")
	expired := ca.Config(ca.Issue(certs.RoleAdmin, "old", -time.Minute))
	for _, addr := range []string{p.Listen, p.Admin, p.Peers} {
		if nc, err := tls.Dial("tcp", addr, expired); err == nil {
			_, _ = io.Copy(io.Discard, nc)
			nc.Close()
		}
	}
	send(t, dial(t, p.Listen), "get key\r\n", 1)
	require.NoError(t, p.Signal(syscall.SIGHUP))
	awaitRecords(t, audit, `"serving"`, "TLS handshake failed.*expired", "admin port failed.*expired", "from another node", "does not speak TLS", "reloaded the authentication file")
	require.NoError(t, os.Remove(file))
	require.NoError(t, p.Signal(syscall.SIGHUP))
	awaitRecords(t, audit, "cannot reload")
}

func TestPaddingAndFloodsHideNoAct(t *testing.T) {
	process.NeedsTime(t)
	t.Parallel()
	audit := filepath.Join(t.TempDir(), "audit")
	p := process.Start(t, process.Options{Flags: []string{"--audit-log", audit}})
	require.Equal(t, "OK\r\n", replies(t, p.Listen, strings.Repeat(" ", 300)+"flush_all\r\n"))
	for range 25 {
		res, err := http.Get(p.URL("/api/v1/get?pad=" + strings.Repeat("x", 1100) + "&key=bank:1"))
		require.NoError(t, err)
		res.Body.Close()
	}
	addUser(t, p, "eve", "--allow", strings.Repeat("read,", 300)+"write")
	awaitRecords(t, audit, `"command":"flush_all"`, `"keys":"bank:1"`, `name\W+eve`)
}
