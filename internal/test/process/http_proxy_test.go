package process

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// net/http reads the variables at its first request, so no earlier test of this package may send one.
func TestRequestsBypassTheProxyOfTheEnvironment(t *testing.T) {
	proxy := httptest.NewServer(http.NotFoundHandler())
	defer proxy.Close()
	node := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer node.Close()
	t.Setenv("HTTP_PROXY", proxy.URL)

	resp, err := new(Process).HTTP().Get(strings.Replace(node.URL, "127.0.0.1", "0.0.0.0", 1))
	require.NoError(t, err)
	defer resp.Body.Close()
	require.Equal(t, http.StatusOK, resp.StatusCode)
}
