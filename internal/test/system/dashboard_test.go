package system

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/browser"
	"github.com/leasecache/leasecache/internal/test/netlab"
	"github.com/leasecache/leasecache/internal/test/process"
	"github.com/leasecache/leasecache/server/admin/api"
	"github.com/leasecache/leasecache/shard"
)

// startBrowser returns nil if the test has already run in a network of its own. It needs that, because Chromium aborts requests
// when another test adds or removes a network interface.
func startBrowser(t *testing.T) *browser.Browser {
	t.Parallel()
	if netlab.RanIsolated(t) {
		return nil
	}
	return browser.Start(t)
}

func TestDashboard(t *testing.T) {
	process.NeedsCluster(t)
	b := startBrowser(t)
	if b == nil {
		return
	}
	few := process.Options{Flags: []string{"--shards", "12"}}
	c := process.StartCluster(t, few, few)
	c.AwaitEven()
	const hostile = `<script>window.hacked=1</script><img/src=x>`
	keepReading(t, c.Listen(0), hostile, 30)

	// Behind a proxy's prefix only relative addresses work.
	proxy := httptest.NewServer(http.StripPrefix("/cache", httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: c.Nodes[0].Admin})))
	defer proxy.Close()
	b.Prefer("light")
	b.Open(proxy.URL + "/cache/")

	t.Log("charts show data")
	for _, chart := range []string{"#requests", "#hit-rate", "#latency"} {
		b.Await(fmt.Sprintf("$('%s path.accent')?.getBBox().y < 0 && parseFloat($('%[1]s strong').textContent) > 0", chart))
	}
	b.Shows("#shards", "6 open")

	t.Log("a key stays text")
	b.Shows("#hot-keys", hostile)
	b.Shows("#findings", hostile)
	b.Shows("#memory", "100 %")
	b.Shows("#findings", "leasectl --server "+c.Nodes[0].Admin+" hotkeys")
	tokenOf(t, sendTo(t, c.Nodes[0], "lg <img/src=x>:1"))
	b.Shows("#loads", "<img/src=x>:")

	t.Log("the keyboard reaches commands, charts, hot keys and the form")
	b.Press(strings.Repeat(browser.Tab, 2))
	b.Await("document.activeElement.matches('.command') && String(getSelection()) == document.activeElement.textContent")
	b.Eval("$('#range').focus()") // a busy machine adds findings, and so commands
	b.Press(browser.Tab + browser.Left)
	b.Shows("#requests", "Requests a second at ")
	b.Press(strings.Repeat(browser.Tab, 3))
	b.Await(fmt.Sprintf("$('#source').textContent != %q", b.Eval("$('#source').textContent"))) // a refresh keeps the focus
	b.Press(browser.Enter)
	b.Shows("#inspected", hostile)
	b.Shows("#inspected", "5 B in memory")
	require.Equal(t, false, b.Eval("'hacked' in window || $('main script, main img') != null"))

	t.Log("a key of another node can be inspected")
	owned, err := c.Owned(1, 0)
	require.NoError(t, err)
	key := "k"
	for i := 0; !slices.Contains(owned, int(shard.OfHash(shard.Hash([]byte(key)), 12))); i++ {
		key = fmt.Sprint("a&b+", i)
	}
	b.Press("/" + key + browser.Enter)
	b.Shows("#inspected", key+"A reader getsa miss")
	b.Shows("#inspected", "on n2, open")
	require.Empty(t, b.Errors())

	t.Log("the focus stays with a hot key that changes its place")
	b.Eval("$('#hot-keys button').focus()")
	keepReading(t, c.Listen(0), "hotter", 100)
	b.Shows("#hot-keys button", "hotter")
	require.Equal(t, hostile, b.Eval("document.activeElement.value"))

	t.Log("a killed node turns red")
	const isRed = `(([r, g, b]) => r > 2*g && r > 2*b)(getComputedStyle($('[data-node=n2] .state')).color.match(/\d+/g))`
	b.Await("!" + isRed)
	require.NoError(t, c.Nodes[1].Kill())
	b.Await(isRed)
	b.Shows("#findings .critical", "n2 is down")

	t.Log("dark, and on a phone")
	const brightness = `Number(getComputedStyle(document.body).backgroundColor.match(/\d+/))`
	b.Await(brightness + " > 200")
	b.Prefer("dark")
	b.Await(brightness + " < 50")
	b.Phone(320)
	b.Await("innerWidth == 320 && document.documentElement.scrollWidth == 320")

	t.Log("old data is marked")
	proxy.Close()
	b.Shows("#outdated", "does not reply")
	b.Shows("#outdated", "This data is old")
	b.Shows("#verdict", "No news since")
	require.Equal(t, "http://"+c.Nodes[1].Admin+"/", b.Eval("$('#outdated a').href"))
}

// keepReading stores a key and reads it some times in each 20 ms, until the test ends.
func keepReading(t *testing.T, addr, key string, times int) {
	conn := dial(t, addr)
	require.Equal(t, []string{"STORED"}, send(t, conn, "set "+key+" 0 0 5\r\nhello\r\n", 1))
	go func() { _, _ = io.Copy(io.Discard, conn) }()
	go func() {
		for range time.Tick(20 * time.Millisecond) {
			if _, err := io.WriteString(conn, strings.Repeat("get "+key+"\r\n", times)); err != nil {
				return
			}
		}
	}()
}

// Of two nodes only the first votes, so its loss is that of the quorum.
func TestDoctorWhileNodesFail(t *testing.T) {
	process.NeedsCluster(t)
	t.Parallel()
	few := process.Options{Flags: []string{"--shards", "12"}}
	c := process.StartCluster(t, few, few)
	finds := func(asked int, problem string) {
		t.Helper()
		c.Await(problem, func() error {
			doctor := exec.Command(process.Binary(t, "leasectl"), "--server", c.Nodes[asked].Admin, "doctor", "-o", "json")
			out, _ := doctor.Output()
			var result struct{ Findings []api.Finding }
			require.NoError(t, json.Unmarshal(out, &result))
			if !slices.ContainsFunc(result.Findings, func(f api.Finding) bool { return strings.HasPrefix(f.Problem, problem) }) {
				return fmt.Errorf("doctor says %s", out)
			}
			require.Equal(t, 1, doctor.ProcessState.ExitCode())
			return nil
		})
	}
	require.NoError(t, c.Nodes[1].Signal(syscall.SIGSTOP))
	finds(0, "n2 does not reply")
	require.NoError(t, c.Nodes[1].Signal(syscall.SIGCONT))
	require.NoError(t, c.Nodes[0].Kill())
	finds(0, "The cluster cannot be examined")
	finds(1, "The cluster has lost its quorum")
}
