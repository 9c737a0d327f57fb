package main

import (
	"net/http"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/server/admin/api"
)

func TestCompletionOffersOnlyNames(t *testing.T) {
	var reply api.Nodes
	for _, id := range []string{"n1", "$(echo x)", "`echo x`", "a\n:0", "a\tb", "\x1b[2J", "*", "cache-2.eu"} {
		reply.Nodes = append(reply.Nodes, api.Node{ID: id})
	}
	addr, _, _ := admin(t, api.PathNodes, http.StatusOK, reply)
	code, out, errs := leasectl(t, "__complete", "--server", addr, "drain", "")
	require.Zero(t, code, errs)
	require.Equal(t, "n1\ncache-2.eu\n:4\n", out)
}

func completes(t *testing.T, want string, args ...string) {
	t.Helper()
	code, out, errs := leasectl(t, append([]string{"__complete"}, args...)...)
	require.Zero(t, code, errs)
	require.Equal(t, want, out, args)
}

func TestCompletionOfUsers(t *testing.T) {
	addr, _, _ := admin(t, api.PathUsers, http.StatusOK, api.Users{Users: []api.User{
		{Name: "ann@example.com"}, {Name: "$(echo x)"}, {Name: "a\n:0"}, {Name: "legacy", FileOf: "n1"}, {Name: "shop"},
	}})
	for _, verb := range []string{"set", "rotate", "retire", "remove"} {
		completes(t, "ann@example.com\nshop\n:4\n", "--server", addr, "user", verb, "a")
	}
	completes(t, ":4\n", "--server", addr, "user", "add", "a")
	completes(t, ":4\n", "--server", addr, "user", "remove", "shop", "")
}

func TestCompletionWithoutAServer(t *testing.T) {
	t.Chdir(t.TempDir())
	exits(t, 0, "ca init c --node n1=192.0.2.1 --client shop --client ann", "")
	require.NoError(t, os.Rename("c/ann", "c/$(echo x)"))
	completes(t, ":16\n", "ca", "issue", "")
	completes(t, ":16\n", "ca", "renew", "")
	completes(t, "admin\nshop\n:4\n", "ca", "renew", "c", "n1", "")
	completes(t, ":4\n", "ca", "renew", "missing", "")
	completes(t, "text\njson\n:4\n", "status", "-o", "")
	completes(t, ":16\n", "status", "--tls-dir", "")
}
