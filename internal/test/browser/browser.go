// Package browser drives a headless Chromium for tests, through chromedriver's WebDriver interface.
package browser

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/process"
)

// Keys for Press.
const (
	Tab   = "\ue004"
	Enter = "\ue007"
	Left  = "\ue012"
)

// patience is reached only by a page that hangs or is wrong.
const patience = time.Minute

type object = map[string]any

// Browser is one window. A call that fails ends the test.
type Browser struct {
	t   testing.TB
	url string // of the session
}

// Start starts a browser that ends with the test, and that resolves no host names.
func Start(t testing.TB) *Browser {
	t.Helper()
	chromium, addr := find(t, "chromium"), process.ReserveAddr(t)
	_, port, err := net.SplitHostPort(addr)
	require.NoError(t, err)
	dir := process.DataDir(t)
	var log process.Output
	driver := exec.Command(find(t, "chromedriver"), "--port="+port)
	driver.Env = append(os.Environ(), "TMPDIR="+dir, "HOME="+dir)
	driver.Stdout, driver.SysProcAttr, driver.WaitDelay = &log, &syscall.SysProcAttr{Setpgid: true}, time.Second
	require.NoError(t, driver.Start())
	t.Cleanup(func() {
		_ = syscall.Kill(-driver.Process.Pid, syscall.SIGKILL) // with the browser
		_ = driver.Wait()                                      // reports the signal
	})
	require.Eventually(t, func() bool { return strings.Contains(log.String(), "started successfully") }, patience, 20*time.Millisecond, "%s", &log)

	args := []string{
		"--headless", "--disable-gpu", "--disable-dev-shm-usage", "--disable-quic", "--no-first-run", "--disable-sync", "--window-size=1280,900",
		"--disable-background-networking", "--disable-component-update", "--no-proxy-server", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
	}
	if os.Geteuid() == 0 {
		args = append(args, "--no-sandbox") // Chromium does not start as root otherwise
	}
	b := &Browser{t, "http://" + addr + "/session"}
	var session struct{ SessionID string }
	wanted := object{
		"goog:chromeOptions":  object{"binary": chromium, "args": args},
		"acceptInsecureCerts": true, // each test has its own authority
	}
	b.post("", object{"capabilities": object{"alwaysMatch": wanted}}, &session)
	b.url += "/" + session.SessionID
	return b
}

func find(t testing.TB, program string) string {
	t.Helper()
	path, err := process.LookPath(t, program)
	if err != nil && os.Getenv("LEASECACHE_REQUIRE_TOOLS") != "1" {
		t.Skipf("%s is missing; Debian has chromium and chromium-driver", program)
	}
	require.NoError(t, err)
	return path
}

func (b *Browser) post(path string, in object, out any) {
	b.t.Helper()
	body, err := json.Marshal(in)
	require.NoError(b.t, err)
	res, err := (&http.Client{Timeout: 2 * patience}).Post(b.url+path, "application/json", bytes.NewReader(body))
	require.NoError(b.t, err)
	defer res.Body.Close()
	var reply struct{ Value json.RawMessage }
	require.NoError(b.t, json.NewDecoder(res.Body).Decode(&reply))
	require.Equal(b.t, http.StatusOK, res.StatusCode, "%s: %s", body, reply.Value)
	require.NoError(b.t, json.Unmarshal(reply.Value, &out))
}

// Open loads a page.
func (b *Browser) Open(url string) { b.post("/url", object{"url": url}, nil) }

// Eval returns the value of a JavaScript expression, in which $ is document.querySelector.
func (b *Browser) Eval(expression string) (value any) {
	b.t.Helper()
	b.post("/execute/sync", object{"script": "const $ = (s) => document.querySelector(s); return " + expression, "args": []any{}}, &value)
	return value
}

// Await waits until an expression is truthy.
func (b *Browser) Await(expression string) {
	b.t.Helper()
	for deadline := time.Now().Add(patience); b.Eval("Boolean("+expression+")") != true; time.Sleep(50 * time.Millisecond) {
		if time.Now().After(deadline) {
			b.t.Fatalf("not within %v: %s\nerrors: %v\n%s", patience, expression, b.Errors(), b.Eval("document.body.innerText"))
		}
	}
}

// Shows waits until an element is visible, and has a text.
func (b *Browser) Shows(selector, text string) {
	b.t.Helper()
	b.Await(fmt.Sprintf("$(%q)?.checkVisibility() && $(%[1]q).textContent.includes(%q)", selector, text))
}

// Type replaces the text of a field, and leaves the focus there.
func (b *Browser) Type(selector, keys string) {
	b.t.Helper()
	b.Await(fmt.Sprintf("$(%q).checkVisibility()", selector))
	b.Eval(fmt.Sprintf("$(%q).value = '', $(%[1]q).focus()", selector))
	b.Press(keys)
}

// Press types on the keyboard.
func (b *Browser) Press(keys string) {
	var actions []object
	for _, key := range keys {
		actions = append(actions, object{"type": "keyDown", "value": string(key)}, object{"type": "keyUp", "value": string(key)})
	}
	b.post("/actions", object{"actions": []object{{"type": "key", "id": "keyboard", "actions": actions}}}, nil)
}

// Prefer sets the system's colour scheme: light or dark.
func (b *Browser) Prefer(scheme string) {
	b.emulate("setEmulatedMedia", object{"features": []object{{"name": "prefers-color-scheme", "value": scheme}}})
}

// Phone makes the window the screen of a phone.
func (b *Browser) Phone(width int) {
	b.emulate("setDeviceMetricsOverride", object{"width": width, "height": 2 * width, "deviceScaleFactor": 1, "mobile": true})
}

func (b *Browser) emulate(command string, params object) {
	b.post("/goog/cdp/execute", object{"cmd": "Emulation." + command, "params": params}, nil)
}

// Errors returns what the console got since the last call: exceptions, failed requests, violations of the page's policy.
func (b *Browser) Errors() (entries []struct{ Message string }) {
	b.post("/se/log", object{"type": "browser"}, &entries)
	return entries
}
