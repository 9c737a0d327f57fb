package system

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/browser"
	"github.com/leasecache/leasecache/internal/test/process"
)

func TestDashboardLogin(t *testing.T) {
	process.NeedsTime(t)
	b := startBrowser(t)
	if b == nil {
		return
	}
	ca := process.NewCA(t)
	audit := filepath.Join(t.TempDir(), "audit")
	p := process.Start(t, process.Options{TLS: ca, Flags: []string{"--audit-log", audit}})
	asAdmin := "--tls-dir=" + ca.Admin
	ann := addUser(t, p, "ann", "--allow", "administer", asAdmin)
	shop := addUser(t, p, "shop", "--allow", "read=shop:", asAdmin)
	logIn := func(user, secret string) {
		b.Type("#name", user)
		b.Type("#secret", secret+browser.Enter)
	}
	audited := func(text string) int {
		log, err := os.ReadFile(audit)
		require.NoError(t, err)
		return strings.Count(string(log), text)
	}
	b.Open(p.URL("/"))
	b.Shows("#own-token", p.TokenFile())
	require.Equal(t, "", b.Eval("$('#refusal').textContent"))
	require.Equal(t, false, b.Eval("$('main').checkVisibility()"))

	logIn("ann", "größe")
	b.Shows("#refusal", "The user or the secret is wrong.")
	logIn("shop", shop)
	b.Shows("#refusal", "user shop lacks the right administer")
	require.NotContains(t, b.Eval("$('#refusal').textContent"), "--token-file")
	b.Open(p.URL("/"))
	logIn("ann", ann+" ")
	b.Shows("#user", "Logged in as ann")
	b.Shows("#first-step .command", "leasectl --server "+p.Admin+" --tls-ca CA-FILE --token-file TOKEN-FILE bench")
	b.Shows("#first-step", "TOKEN-FILE is a file with one line, USER:SECRET")

	t.Log("the login outlives a reload, and a key that stays open does not fill the audit log")
	b.Open(p.URL("/"))
	b.Type("#key", "shop:1"+browser.Enter)
	b.Shows("#story .command", "--token-file TOKEN-FILE trace shop:1")
	for range 2 {
		b.Await("$('#inspected dd:last-child').textContent != '" + b.Eval("$('#inspected dd:last-child').textContent").(string) + "'")
	}
	require.Contains(t, []int{1, 2}, audited("key=shop%3A1"), "a minute may have passed")

	t.Log("a retired secret is named, and not tried again")
	newer, _, _ := strings.Cut(leasectl(t, p, "user", "rotate", "ann", asAdmin), "\n")
	leasectl(t, p, "user", "retire", "ann", asAdmin)
	b.Shows("#refusal", "its secret was retired")
	require.Equal(t, false, b.Eval("$('main').checkVisibility() || $('#outdated').checkVisibility()"))
	b.Type("#name", "ann")
	b.Type("#secret", newer[:5])
	time.Sleep(3 * time.Second) // longer than the page's interval
	require.LessOrEqual(t, audited("login failed"), 3, "the wrong secret, the overview and the key")
	b.Press(newer[5:] + browser.Enter)
	b.Shows("#user", "Logged in as ann")

	t.Log("the node's own token works, and the commands name its file")
	b.Eval("$('#log-out').click()")
	logInWithOwnToken(t, b, p)
	b.Shows("#first-step .command", "--token-file "+p.TokenFile())
}

func TestDashboardShowsNothingWithoutAnAcceptedLogin(t *testing.T) {
	process.NeedsTime(t)
	b := startBrowser(t)
	if b == nil {
		return
	}
	p := process.Start(t, process.Options{})
	ann := addUser(t, p, "ann", "--allow", "administer")
	asOwner := "--token-file=" + p.TokenFile()
	addUser(t, p, "shop", "--allow", "read=shop:", asOwner)
	logIn := func(user, secret string) {
		b.Type("#name", user)
		b.Type("#secret", secret+browser.Enter)
	}
	b.Open(p.URL("/"))

	t.Log("typos are failed logins, and no denied invalidations")
	for range 6 {
		logIn("ann", "typo")
		b.Shows("#refusal", "The user or the secret is wrong.")
	}
	logIn("ann", ann)
	b.Shows("#user", "Logged in as ann")
	require.NotContains(t, b.Eval("$('#findings').textContent"), "invalidation")
	b.Type("#key", "shop:1"+browser.Enter)
	b.Shows("#inspected", "shop:1")

	t.Log("a login that no node has checked uncovers nothing")
	leasectl(t, p, "user", "remove", "ann", asOwner)
	b.Shows("#refusal", "its user removed")
	require.NoError(t, p.Kill())
	logIn("anybody", "anything")
	b.Shows("#refusal", "does not reply")
	require.Equal(t, false, b.Eval("$('main').checkVisibility() || $('#user').checkVisibility() || $('#outdated').checkVisibility()"))
	require.Equal(t, "", b.Eval("$('#inspected').textContent"))
}
