package admin

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"
)

// A node that waits for others has a value for the alert on leasecache_ready, and a reason for leasectl.
func TestAdminPortOfAWaitingNode(t *testing.T) {
	admin := waitingRoutes(func() string { return "2 of the 3 nodes found" })
	for path, want := range map[string]struct {
		status int
		body   string
	}{
		"/healthz":       {200, "ok\n"},
		"/readyz":        {503, "not in a cluster yet: 2 of the 3 nodes found\n"},
		"/metrics":       {200, "# HELP leasecache_ready Whether this node is ready to serve requests.\n# TYPE leasecache_ready gauge\nleasecache_ready 0\n"},
		"/api/v1/status": {503, `{"error":"the node is not in a cluster yet: 2 of the 3 nodes found"}` + "\n"},
	} {
		w := httptest.NewRecorder()
		admin.ServeHTTP(w, httptest.NewRequest(http.MethodGet, path, nil))
		require.Equal(t, want.status, w.Code, path)
		require.Equal(t, want.body, w.Body.String(), path)
	}
}
