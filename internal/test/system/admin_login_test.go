package system

import (
	"errors"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/process"
	"github.com/leasecache/leasecache/server/admin/api"
)

// askAdmin sends a request with the token in a file, if one is named. A body makes it a POST.
func askAdmin(t *testing.T, addr, path, tokenFile, body string) (status int, text string) {
	t.Helper()
	method := http.MethodGet
	if body != "" {
		method = http.MethodPost
	}
	r, err := http.NewRequestWithContext(t.Context(), method, "http://"+addr+path, strings.NewReader(body))
	require.NoError(t, err)
	r.Header.Set("Content-Type", "application/json")
	if tokenFile != "" {
		token, err := os.ReadFile(tokenFile)
		require.NoError(t, err)
		r.Header.Set("Authorization", "Bearer "+strings.TrimSpace(string(token)))
	}
	reply, err := http.DefaultClient.Do(r)
	require.NoError(t, err)
	defer reply.Body.Close()
	all, err := io.ReadAll(reply.Body)
	require.NoError(t, err)
	return reply.StatusCode, string(all)
}

// requireOwnToken checks that a port refuses a request without a login, and accepts the file that the refusal names.
func requireOwnToken(t *testing.T, addr string) (file string) {
	t.Helper()
	status, text := askAdmin(t, addr, api.PathStatus, "", "")
	require.NotEqual(t, http.StatusOK, status)
	named := regexp.MustCompile(`pass --token-file ([^"]+)`).FindStringSubmatch(text)
	require.NotNil(t, named, text)
	info, err := os.Stat(named[1])
	require.NoError(t, err)
	require.EqualValues(t, 0o600, info.Mode().Perm())
	status, text = askAdmin(t, addr, api.PathStatus, named[1], "")
	require.Equal(t, http.StatusOK, status, text)
	return named[1]
}

func authFile(t *testing.T) string {
	path := filepath.Join(t.TempDir(), "logins")
	require.NoError(t, os.WriteFile(path, []byte("shop:secret-of-the-shop\n"), 0o600))
	return path
}

func TestTheAdminPortNeedsALoginOnceClientsDo(t *testing.T) {
	t.Parallel()
	o := process.Options{DataDir: process.DataDir(t), Flags: []string{"--auth-file", authFile(t)}}
	p := process.Start(t, o)
	file := requireOwnToken(t, p.Admin)
	require.Equal(t, filepath.Join(o.DataDir, "admin-token"), file)
	for path, want := range map[string]int{"/healthz": 200, "/readyz": 200, "/metrics": 200, "/": 200, api.PathNodes: 401, api.PathFollow: 401} {
		status, _ := askAdmin(t, p.Admin, path, "", "")
		require.Equal(t, want, status, path)
	}
	status, _ := askAdmin(t, p.Admin, api.PathFlush, "", "{}")
	require.Equal(t, http.StatusUnauthorized, status)

	before, err := os.ReadFile(file)
	require.NoError(t, err)
	require.NoError(t, p.Stop())
	p = process.Start(t, o)
	after, err := os.ReadFile(requireOwnToken(t, p.Admin))
	require.NoError(t, err)
	require.Equal(t, before, after)

	other := process.Start(t, process.Options{Flags: []string{"--ephemeral", "--auth-file", authFile(t)}})
	status, text := askAdmin(t, other.Admin, api.PathStatus, file, "")
	require.Equal(t, http.StatusUnauthorized, status)
	require.Contains(t, text, "counts only for that node")
	temporary := requireOwnToken(t, other.Admin)
	require.NoError(t, other.Stop())
	require.NoFileExists(t, temporary)

	open := process.Start(t, process.Options{Flags: []string{"--insecure", "--auth-file", authFile(t)}})
	status, _ = askAdmin(t, open.Admin, api.PathStatus, "", "")
	require.Equal(t, http.StatusOK, status)
}

// A node applies its log only once it has a majority. Until then, the log on its disk tells whether there are users.
func TestANodeWithoutAMajorityKeepsItsLogin(t *testing.T) {
	process.NeedsTime(t)
	t.Parallel()
	c := process.StartCluster(t, process.Options{}, process.Options{}, process.Options{})
	c.AwaitVoters()
	startAlone := func() {
		for _, n := range c.Nodes {
			require.NoError(t, n.Kill())
		}
		c.Spawn(0)
		c.Await("the admin port has its routes", func() error {
			reply, err := http.Get("http://" + c.Admin(0) + "/metrics")
			if err != nil {
				return err
			}
			defer reply.Body.Close()
			if text, _ := io.ReadAll(reply.Body); !strings.Contains(string(text), "go_goroutines") {
				return errors.New("the node is waiting")
			}
			return nil
		})
	}
	startAlone()
	status, text := askAdmin(t, c.Admin(0), api.PathStatus, "", "")
	require.Equal(t, http.StatusOK, status, text)

	c.Spawn(1)
	c.Spawn(2)
	for i := range c.Nodes {
		c.AwaitReady(i)
	}
	said, err := exec.Command(process.Binary(t, "leasectl"), "--server", c.Admin(0), "user", "add", "shop", "--allow", "read=shop:").CombinedOutput()
	require.NoError(t, err, "%s", said)
	require.Contains(t, string(said), "--token-file "+filepath.Join(c.DataDir(0), "admin-token"))
	startAlone()
	requireOwnToken(t, c.Admin(0))
}
