package system

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/browser"
	"github.com/leasecache/leasecache/internal/test/process"
)

func logInWithOwnToken(t *testing.T, b *browser.Browser, p *process.Process) {
	b.Shows("#own-token", p.TokenFile())
	token, err := os.ReadFile(p.TokenFile())
	require.NoError(t, err)
	user, secret, _ := strings.Cut(strings.TrimSpace(string(token)), ":")
	b.Type("#name", user)
	b.Type("#secret", secret+browser.Enter)
}

// The shell has no leasectl in its PATH, as after make run.
func TestTheFirstStepWorksAsOffered(t *testing.T) {
	process.NeedsCluster(t)
	b := startBrowser(t)
	if b == nil {
		return
	}
	process.Binary(t, "leasectl")
	takeFirstStep := func() {
		b.Shows("#first-step .command", " bench")
		line := strings.Replace(b.Eval("$('#first-step .command').textContent").(string), " bench", " bench --duration 1s", 1)
		shell := exec.Command("sh", "-ec", line)
		shell.Env = []string{"PATH=/usr/bin:/bin"}
		out, err := shell.CombinedOutput()
		require.NoError(t, err, "%s\n%s", line, out)
		b.Await("!$('#first-step')")
	}

	t.Log("requests for the map, as leasectl cluster sends them, are no traffic")
	p := process.Start(t, process.Options{})
	for range 20 {
		_, err := process.ReadMap(p.Listen)
		require.NoError(t, err)
	}
	b.Open(p.URL("/"))
	b.Await("$('#requests strong')?.textContent == '0'")
	takeFirstStep()

	t.Log("with a login for the admin port alone")
	p = process.Start(t, process.Options{Flags: []string{"--admin-login"}})
	b.Open(p.URL("/"))
	logInWithOwnToken(t, b, p)
	takeFirstStep()

	t.Log("with users")
	p = process.Start(t, process.Options{})
	addUser(t, p, "shop", "--allow", "read=shop:")
	b.Open(p.URL("/"))
	logInWithOwnToken(t, b, p)
	takeFirstStep()
	require.NotContains(t, leasectl(t, p, "user", "list", "--token-file", p.TokenFile()), "bench")
}
