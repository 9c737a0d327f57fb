package system

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Each key goes through each node, so two of three requests are forwarded.
func TestKeysWithControlBytes(t *testing.T) {
	c := durableCluster(t, durableNode(), durableNode(), durableNode())
	leasectl(t, c.Nodes[0], "durable", "add", "cart:")
	long := strings.Repeat("\x10", 250) // base64 has no room for it
	keys := []string{"a\tb", "a\rb", "a\r", "\x00\x1b[2J\x7f", "cart:\t", long}
	for node := range c.Nodes {
		ask := func(format string, args ...any) string {
			return replies(t, c.Listen(node), fmt.Sprintf(format, args...))
		}
		var values string
		for _, key := range keys {
			require.Equal(t, "STORED\r\n8\r\nTOUCHED\r\n", ask("set %s 0 0 1\r\n7\r\nincr %[1]s 1\r\ntouch %[1]s 0\r\n", key), "%q", key)
			require.Equal(t, "VA 1 k"+key+"\r\n8\r\n", ask("mg %s q v k\r\n", key))
			require.Contains(t, ask("stats cachedump 1 0\r\n"), "ITEM "+key+" [")
			values += "VALUE " + key + " 0 1\r\n8\r\n"
		}
		require.Equal(t, values+"END\r\n", ask("get a %s\r\n", strings.Join(keys, " ")))
		require.Equal(t, values+"END\r\n", ask("gat 0 a %s\r\n", strings.Join(keys, " ")))
		listing := leasectl(t, c.Nodes[node], "keys")
		require.Contains(t, listing, `"a\tb"`)
		require.NotRegexp(t, "[\x00\r\x10\x1b\x7f]", listing)
		leasectl(t, c.Nodes[node], "invalidate", long)
		require.Equal(t, "DELETED\r\nEND\r\n", ask("delete a\r\r\nget a\r %s\r\n", long))
	}
}

func TestStatsItemsCountsNoFlushedValues(t *testing.T) {
	p := durableCluster(t, durableNode()).Nodes[0]
	for _, count := range []int{3, 3000} { // a few values are not worth a sweep in the background
		var sets strings.Builder
		for i := range count {
			fmt.Fprintf(&sets, "set a%d 0 0 100 noreply\r\n%0100[1]d\r\nset b%[1]d 0 0 1 noreply\r\nx\r\n", i)
		}
		require.Contains(t, replies(t, p.Listen, sets.String()+"lp a\r\nstats items\r\n"), fmt.Sprintf("items:1:number %d\r\n", count))
		require.Equal(t, "OK\r\nEND\r\n", replies(t, p.Listen, "flush_all\r\nstats items\r\n"))
	}
}
