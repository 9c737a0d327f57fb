package cli

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/adminclient"
	"github.com/leasecache/leasecache/server/admin/api"
)

// By default an admin port is on loopback, where each machine has another node.
func TestAdminPorts(t *testing.T) {
	node := func(id, host, admin string) api.Node {
		return api.Node{ID: id, Alive: new(true), Admin: admin + ":11212", Peers: host + ":11213"}
	}
	adminPorts := func(nodes ...api.Node) (first string, servers, unreachable []string) {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			assert.Equal(t, api.PathNodes, r.URL.Path)
			assert.NoError(t, json.NewEncoder(w).Encode(api.Nodes{Node: "n1", Nodes: nodes}))
		}))
		defer s.Close()
		first = s.Listener.Addr().String()
		o := Options{Client: adminclient.Client{Server: first}}
		ports, err := o.AdminPorts(t.Context())
		require.NoError(t, err)
		for _, port := range ports {
			if at, err := o.At(port); err == nil {
				servers = append(servers, at.Server)
			} else {
				unreachable = append(unreachable, port.Node)
			}
		}
		return first, servers, unreachable
	}
	first, servers, unreachable := adminPorts(node("n1", "10.0.0.1", "127.0.0.1"), node("n2", "10.0.0.2", "127.0.0.1"), node("n3", "10.0.0.3", "10.0.0.3"))
	require.Equal(t, []string{first, "10.0.0.3:11212"}, servers)
	require.Equal(t, []string{"n2"}, unreachable)

	first, servers, unreachable = adminPorts(node("n1", "127.0.0.1", "127.0.0.1"), node("n2", "127.0.0.1", "127.0.0.2"))
	require.Equal(t, []string{first, "127.0.0.2:11212"}, servers)
	require.Empty(t, unreachable)
}
