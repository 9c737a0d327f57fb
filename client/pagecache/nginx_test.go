package pagecache

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/process"
)

// startNginx runs the settings of the manual, and keeps each response for ten minutes unless its headers forbid that.
func startNginx(t *testing.T, backend string) (url string) {
	program, err := process.LookPath(t, "nginx")
	if err != nil {
		t.Skip("nginx is not installed")
	}
	manual, err := os.ReadFile("../../docs/client/pages.md")
	require.NoError(t, err)
	settings := regexp.MustCompile("(?s)```nginx\n(.*?)```").FindSubmatch(manual)
	require.NotNil(t, settings)
	dir, addr := t.TempDir(), process.ReserveAddr(t)
	own := strings.NewReplacer("/var/cache/nginx/pages", "pages", "listen 80", "listen "+addr, "http://127.0.0.1:8080", backend)
	config := `daemon off; master_process off; pid nginx.pid; events {} http {
		access_log off; proxy_cache_valid 10m; add_header X-Cache $upstream_cache_status;
		client_body_temp_path a; proxy_temp_path b; fastcgi_temp_path c; uwsgi_temp_path d; scgi_temp_path e;
		` + own.Replace(string(settings[1])) + "}"
	require.NoError(t, os.WriteFile(filepath.Join(dir, "nginx.conf"), []byte(config), 0o600))
	cmd := exec.CommandContext(t.Context(), program, "-e", "stderr", "-p", dir, "-c", "nginx.conf")
	cmd.Stderr = t.Output()
	require.NoError(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() }) // it was killed
	url = "http://" + addr
	require.Eventually(t, func() bool {
		got, err := http.Post(url, "", nil)
		return err == nil && got.Body.Close() == nil
	}, time.Minute, 10*time.Millisecond)
	return url
}

func TestBehindNginx(t *testing.T) {
	s := newShop(t)
	showCookie := func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, r.Header.Get("Cookie")) }
	members := Handler(s.client, "members", s.bare(nil), Options{Personal: nobody, Shared: time.Hour})
	mux := http.NewServeMux()
	mux.Handle("/default", Handler(s.client, "default", s.bare(showCookie), Options{}))
	mux.Handle("/shared", Handler(s.client, "shared", s.bare(showCookie), Options{Shared: time.Hour}))
	mux.Handle("/brief", Handler(s.client, "brief", s.bare(nil), Options{Shared: time.Second}))
	mux.HandleFunc("/members", func(w http.ResponseWriter, r *http.Request) {
		if hasCredentials(r) {
			members.ServeHTTP(w, r)
		}
	})
	backend := httptest.NewServer(mux)
	defer backend.Close()
	proxy := startNginx(t, backend.URL)
	fetch := func(path, cookie string) (body, fromProxy string) {
		r, err := http.NewRequest(http.MethodGet, proxy+path, nil)
		require.NoError(t, err)
		if cookie != "" {
			r.Header.Set("Cookie", cookie)
		}
		got, err := http.DefaultClient.Do(r)
		require.NoError(t, err)
		defer got.Body.Close()
		text, err := io.ReadAll(got.Body)
		require.NoError(t, err)
		return string(text), got.Header.Get("X-Cache")
	}
	shows := func(want, path, cookie string) {
		t.Helper()
		for range 3 {
			got, _ := fetch(path, cookie)
			require.Equal(t, want, got)
		}
	}
	awaitProxy := func(want, path string) {
		t.Helper()
		for began := time.Now(); ; time.Sleep(50 * time.Millisecond) {
			if _, got := fetch(path, ""); got == want {
				return
			}
			require.Less(t, time.Since(began), time.Minute, "nginx never says %s", want)
		}
	}

	for _, path := range []string{"/default", "/shared"} {
		for _, cookie := range []string{"ann", "", "bob", "ann"} {
			shows(cookie+"[0]", path, cookie)
		}
	}
	shows("[0]", "/members", "ann")
	shows("", "/members", "")
	awaitProxy("HIT", "/shared")
	awaitProxy("REVALIDATED", "/brief")

	s.raisePrice()
	shows("[1]", "/default", "")
	time.Sleep(2100 * time.Millisecond) // nginx counts in whole seconds
	shows("[1]", "/brief", "")
}
