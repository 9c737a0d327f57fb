package main

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/server/admin/api"
)

func TestTraceKeepsNamesAsText(t *testing.T) {
	odd := api.NameOf([]byte("a\x1b[2J"))
	addr, _, _ := admin(t, api.PathEvents, http.StatusOK, api.Events{
		Events:  []api.Event{{Node: "n1", Kind: "filled", Name: odd, Tags: []api.Name{odd}, User: "u\x1b", Client: "h:1", Via: "n2", Token: 7, LoadMS: 12}},
		Missing: []api.NodeError{{Node: "n3", Error: "down\x1b"}},
	})
	code, out, errs := leasectl(t, "--server", addr, "trace", "k")
	require.Equal(t, 1, code)
	require.Contains(t, out, `"a\x1b[2J"  "u\x1b@h:1 via n2"  L7, loaded in 12ms, tag "a\x1b[2J"`)
	require.Equal(t, "leasectl: n3 is not included: down?\n", errs)
}

func TestBadUsageOfKeysAndEvents(t *testing.T) {
	for _, line := range []string{"trace", "trace k --limit 0", "watch a b", "watch --base64 ?", "keys --limit -1", "keys " + strings.Repeat("k", 251), "hotkeys --limit 101"} {
		code, _, _ := leasectl(t, strings.Fields(line)...)
		require.Equal(t, 2, code, line)
	}
}

func TestAPrefixIsNoPattern(t *testing.T) {
	addr, seen, _ := admin(t, api.PathKeys, http.StatusOK, api.Keys{})
	_, _, errs := leasectl(t, "--server", addr, "keys", "product:*")
	require.Contains(t, errs, "* matches only itself")
	require.Equal(t, "product:*", seen.URL.Query().Get("prefix"))
}
