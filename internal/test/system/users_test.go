package system

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	cacheclient "github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/internal/certs"
	"github.com/leasecache/leasecache/internal/test/process"
)

// addUser returns the secret.
func addUser(t *testing.T, p *process.Process, args ...string) string {
	t.Helper()
	secret, _, _ := strings.Cut(leasectl(t, p, append([]string{"user", "add"}, args...)...), "\n")
	return secret
}

func loginAs(user, secret string) string {
	return fmt.Sprintf("set auth 0 -1 %d\r\n%s %s\r\n", len(user)+1+len(secret), user, secret)
}

// awaitReplies waits until a change of the users has reached a node.
func awaitReplies(t *testing.T, p *process.Process, requests, want string) {
	t.Helper()
	for began := time.Now(); ; time.Sleep(10 * time.Millisecond) {
		got := replies(t, p.Listen, requests)
		if got == want || time.Since(began) > patience {
			require.Equal(t, want, got)
			return
		}
	}
}

const (
	needsLogin  = "CLIENT_ERROR unauthenticated\r\n"
	loginFailed = "CLIENT_ERROR authentication failure\r\n"
)

func TestUsersOfACluster(t *testing.T) {
	process.NeedsCluster(t)
	t.Parallel()
	o := process.Options{Flags: []string{"--shards", "8"}}
	c := process.StartCluster(t, o, o)
	secret := addUser(t, c.Nodes[1], "shop", "--allow", "read,write,invalidate,intend=shop:")
	c.Add(o)
	require.Equal(t, needsLogin, replies(t, c.Listen(2), "get shop:1\r\n"), "a node that joins is never open")
	c.AwaitVoters()

	shop, err := cacheclient.New(cacheclient.Options{Addr: c.Listen(2), Username: "shop", Password: secret, Namespace: "shop:", RequestTimeout: patience})
	require.NoError(t, err)
	defer shop.Close()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	for i, p := range c.Nodes {
		require.NoError(t, shop.Invalidate(ctx, fmt.Sprint(i)))
		awaitReplies(t, p, loginAs("shop", secret)+"get bank:1\r\n", "STORED\r\nCLIENT_ERROR access denied: user shop lacks the right read for this request; it has read,write,invalidate,intend=shop:\r\n")
	}

	require.NoError(t, c.Nodes[2].Stop())
	newer, _, _ := strings.Cut(leasectl(t, c.Nodes[0], "user", "rotate", "shop"), "\n")
	require.Equal(t, "STORED\r\n", replies(t, c.Listen(0), loginAs("shop", secret)))
	leasectl(t, c.Nodes[0], "user", "retire", "shop")
	c.Start(2)
	require.Equal(t, loginFailed+"STORED\r\n", replies(t, c.Listen(2), loginAs("shop", secret)+loginAs("shop", newer)))
	require.Regexp(t, `shop +read,write,invalidate,intend=shop: +secret`, leasectl(t, c.Nodes[2], "user", "list"))

	require.NotContains(t, c.Nodes[0].Log(), newer)
	require.NoError(t, exec.Command("grep", "-rqF", "intend=shop:", c.DataDir(0)).Run())
	require.Error(t, exec.Command("grep", "-rqF", newer, c.DataDir(0)).Run(), "only hashes are stored")
}

func TestNodeWithoutAuthFileDemandsALogin(t *testing.T) {
	process.NeedsTime(t)
	t.Parallel()
	path := users(t, "ann:secret\n")
	c := process.StartCluster(t, process.Options{Flags: []string{"--auth-file", path}})
	process.Binary(t, "leasectl") // building it does not count against the patience
	require.Eventually(t, func() bool { return strings.Contains(leasectl(t, c.Nodes[0], "user", "list"), "ann") }, patience, 100*time.Millisecond)
	c.Add(process.Options{})
	require.Equal(t, needsLogin, replies(t, c.Listen(1), "get foo\r\n"))
	awaitReplies(t, c.Nodes[1], loginAs("ann", "secret"), "STORED\r\n")
	require.NoError(t, os.WriteFile(path, []byte("bob:new\n"), 0o600))
	require.NoError(t, c.Nodes[0].Signal(syscall.SIGHUP))
	awaitReplies(t, c.Nodes[1], loginAs("ann", "secret"), loginFailed)
}

func TestStartWithoutAuthFileEndsItsLogins(t *testing.T) {
	process.NeedsTime(t)
	t.Parallel()
	dir := process.DataDir(t)
	p := process.Start(t, process.Options{DataDir: dir, Flags: []string{"--auth-file", users(t, "ann:secret\n")}})
	require.Eventually(t, func() bool { return strings.Contains(leasectl(t, p, "user", "list"), "ann") }, patience, 100*time.Millisecond)
	require.NoError(t, p.Stop())
	require.Equal(t, "END\r\n", replies(t, process.Start(t, process.Options{DataDir: dir}).Listen, "get foo\r\n"))
}

func TestExposedNode(t *testing.T) {
	process.NeedsTime(t)
	t.Parallel()
	ca, health, audit := process.NewCA(t), process.ReserveAddr(t), filepath.Join(t.TempDir(), "audit")
	requireStartError(t, process.Options{TLS: ca, Flags: []string{"--listen", "0.0.0.0:0", "--tls-mode", "accept"}}, "keep --insecure")
	requireStartError(t, process.Options{Flags: []string{"--health", "0.0.0.0:0"}}, "--health-plaintext")
	p := process.Start(t, process.Options{TLS: ca, Flags: []string{"--listen", "0.0.0.0:0", "--admin-login", "--admin-profiles", "--health", health, "--audit-log", audit}})
	ask := func(certificate, requests string, lines int) []string {
		nc, err := tls.Dial("tcp", strings.Replace(p.Listen, "0.0.0.0", "127.0.0.1", 1), ca.Config(certificate))
		require.NoError(t, err)
		defer nc.Close()
		return send(t, nc, requests, lines)
	}
	shop := ca.Issue(certs.RoleClient, "shop", time.Hour)
	for _, certificate := range []string{"", shop, ca.Node} {
		require.Equal(t, []string{"CLIENT_ERROR unauthenticated"}, ask(certificate, "get shop:1\r\n", 1), "without any user")
	}
	addUser(t, p, "shop", "--allow", "administer=shop:", "--no-secret", "--tls-dir", ca.Admin)
	secret := addUser(t, p, "ann", "--allow", "administer", "--tls-dir", ca.Admin)
	require.Equal(t, []string{"END", "CLIENT_ERROR access"}, first(ask(shop, "get shop:1\r\nget bank:1\r\n", 2), 3, 19))
	require.Equal(t, []string{"STORED", "END", "OK"}, ask(shop, loginAs("ann", secret)+"get auth\r\nflush_all\r\n", 3))
	lease := strings.Fields(ask(ca.Admin, "lg shop:1\r\n", 1)[0])[1]
	require.Equal(t, []string{"HD", "HD"}, first(ask(ca.Admin, "ls shop:1 1 "+lease+" Gbank:t\r\nx\r\nlt bank:t\r\n", 2), 2, 2))
	require.Equal(t, []string{"CLIENT_ERROR authentication failure"}, ask("", loginAs("shop", ""), 1))

	admin := p.URL("/api/v1/")
	for _, c := range []struct {
		certificate, token, url, body string
		status                        int
	}{
		{"", "", "https://" + health + "/readyz", "", 200},
		{"", "", "https://" + health + "/metrics", "", 200},
		{"", "", "http://" + health + "/metrics", "", 400},
		{ca.Admin, "", "https://" + health + "/api/v1/status", "", 404},
		{"", "", admin + "status", "", 401},
		{"", "", p.URL("/"), "", 200}, // the form for the login
		{"", "", admin + "overview?server=", "", 401},
		{"", "", admin + "key?key=shop:1&server=", "", 401},
		{ca.Node, "", admin + "status", "", 401},
		{ca.Admin, "ann:wrong", admin + "status", "", 401},
		{"", "ann:" + secret, admin + "status", "", 200},
		{ca.Admin, "", p.URL("/debug/pprof/heap"), "", 200},
		{ca.Admin, "", p.URL("/debug/pprof/profile?seconds=1"), "", 200},
		{ca.Admin, "", p.URL("/debug/pprof/cmdline"), "", 404},
		{ca.Admin, "", "https://" + health + "/debug/pprof/heap", "", 404},
		{"", "", p.URL("/debug/pprof/heap"), "", 401},
		{shop, "", p.URL("/debug/pprof/heap?key=shop:1"), "", 403},
		{shop, "", admin + "leases?key=shop:1", "", 403},
		{shop, "", admin + "keys?prefix=shop:", "", 200},
		{shop, "", admin + "keys?prefix=shop", "", 403},
		{shop, "", admin + "keys?key=shop:1", "", 403},
		{shop, "", admin + "events?key=shop:1", "", 200},
		{shop, "", admin + "events?key=shop:1&prefix=", "", 403},
		{shop, "", admin + "events?key=bank:1&prefix=shop:", "", 400},
		{shop, "", admin + "hotkeys?prefix=shop:", "", 403},
		{shop, "", admin + "inspect?key=shop:1", "", 200},
		{shop, "", admin + "inspect?key=bank:1&key=shop:1", "", 403},
		{shop, "", admin + "invalidate", `{"tag":"shop:t"}`, 200},
		{shop, "", admin + "invalidate?key=shop:1", `{"tag":"bank:t"}`, 403},
		{shop, "", admin + "flush", `{"prefix":"shop:a"}`, 200},
		{shop, "", admin + "flush", `{"prefix":"shop"}`, 403},
		{shop, "", admin + "flush", `{}`, 403},
		{shop, "", admin + "flush", `{"prefix":"shop:","doubt":true}`, 400},
		{shop, "", admin + "proofs", `{"namespace":"shop:","bound_ms":1000}`, 200},
		{shop, "", admin + "proofs", `{"namespace":"bank:","bound_ms":1000}`, 403},
		{shop, "", admin + "follow", `{"namespace":"shop:"}`, 403},
		{shop, "", admin + "users", `{"action":"set","name":"shop","allow":["administer"]}`, 403},
		{ca.Admin, "", admin + "users", `{"action":"rotate","name":"ann","Secret":"hunter2"}`, 400},
	} {
		req, err := http.NewRequest(map[bool]string{true: "GET", false: "POST"}[c.body == ""], c.url, strings.NewReader(c.body))
		require.NoError(t, err)
		if req.Header.Set("Content-Type", "application/json"); c.token != "" {
			req.Header.Set("Authorization", "Bearer "+c.token)
		}
		res, err := (&http.Transport{TLSClientConfig: ca.Config(c.certificate), DisableKeepAlives: true}).RoundTrip(req)
		require.NoError(t, err, c)
		body, _ := io.ReadAll(res.Body)
		res.Body.Close()
		require.Equal(t, c.status, res.StatusCode, "%v: %s", c, body)
		if c.certificate == shop && c.status == 200 && strings.Contains(c.url, "events") {
			require.Contains(t, string(body), "flushed")
			require.NotRegexp(t, "ann|bank:", string(body), "a tenant sees neither who flushed, nor the tags of others")
		}
	}

	var records []byte
	require.Eventually(t, func() bool { records, _ = os.ReadFile(audit); return strings.Contains(string(records), "rotate") }, patience, 10*time.Millisecond)
	for _, want := range []string{
		`"access denied","user":"shop","from":"127.*"key":"bank:1","needs":"read"`, `"administrative command","user":"ann".*flush_all`,
		`"login failed","user":"ann"`, `"administrative request","user":"admin".*add.*ann.*"status":200`, `"access denied","user":"shop".*/users","status":403`,
	} {
		require.Regexp(t, want, string(records))
	}
	require.NotRegexp(t, "hunter2|"+secret, string(records))
}

func TestSystemdIsNotified(t *testing.T) {
	t.Parallel()
	path := process.SocketPath(t)
	manager, err := net.ListenPacket("unixgram", path)
	require.NoError(t, err)
	defer manager.Close()
	next := func() string {
		buf := make([]byte, 100)
		require.NoError(t, manager.SetDeadline(time.Now().Add(patience)))
		n, _, err := manager.ReadFrom(buf)
		require.NoError(t, err)
		return string(buf[:n])
	}
	o := process.Options{Env: []string{"NOTIFY_SOCKET=" + path}}
	require.NoError(t, process.Start(t, o).Stop())
	require.Equal(t, []string{"READY=1\nSTATUS=serving", "STOPPING=1"}, []string{next(), next()})
	o.Flags = []string{"--join", process.ReserveAddr(t)}
	_, err = process.Spawn(t, o)
	require.NoError(t, err)
	require.Equal(t, "READY=1\nSTATUS=waiting for other nodes", next())
}
