package main

import (
	"net/http"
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
