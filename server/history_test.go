package server

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// viaEachNode runs a test with a key of the first of two nodes, through its owner and through the other node.
func viaEachNode(t *testing.T, test func(t *testing.T, via *Server, key string)) {
	for via, name := range []string{"direct", "forwarded"} {
		t.Run(name, func(t *testing.T) { test(t, startNodes(t, 2, *loops, nil)[via].Server, keysOf("a:", 0, 2, 1)[0]) })
	}
}

// 1 A row is cached under the sign 1. 2 A failover loses it. 3 Readers ask with each command that has leases.
func TestSchedule_H19_EachReadWithALeaseObeysTheHistory(t *testing.T) {
	viaEachNode(t, func(t *testing.T, via *Server, key string) {
		p := dial(t, via)
		p.exchange("set " + key + " 0 0 4\nlost\n")
		value := "VALUE " + key + " 0 4\nlost\n"
		require.Equal(t, "VA 4\nlost\n", p.exchange("lg "+key+" v Y1\n"))
		require.Equal(t, value+value+"END\n", p.exchange("ll 1 "+key+" "+key+"\n"))

		require.NotContains(t, p.exchange("ll 2 "+key+" "+key+"\n"), "lost")
		require.Equal(t, "QU e1000 rn\n", p.exchange("lg "+key+" v y2\n"))
		require.Equal(t, "VA 4\nlost\n", p.exchange("lg "+key+" v Y1\n"), "neither changes the history")

		require.Equal(t, "EN\n", p.exchange("lg "+key+" v p Y2\n"))
		require.Equal(t, "QU e1000 rf\n", p.exchange("lg "+key+" v Y1\n"))
		require.Equal(t, value+"END\n", p.exchange("get "+key+"\n"))
		require.Equal(t, "VA 4\nlost\n", p.exchange("mg "+key+" v\n"))
		for _, read := range []string{"lg " + key + " v Y2", "lg " + key + " v", "ll 2 " + key, "ll 1 " + key, "lease-get " + key + " " + key} {
			require.NotContains(t, p.exchange(read+"\n"), "lost", read)
		}
	})
}

// 1 A tenant without the right fence names another sign. 2 The values of all tenants in that shard are void.
func TestSchedule_H19_ANewHistoryNeedsTheRightFence(t *testing.T) {
	viaEachNode(t, func(t *testing.T, via *Server, key string) {
		setUsers(t, via, "ann read=a: write=a:", "bob read=a: fence")
		ann, bob := dialAs(t, via, "ann"), dialAs(t, via, "bob")
		ann.exchange("set " + key + " 0 0 2\nv0\n")
		require.Equal(t, "VA 2\nv0\n", ann.exchange("lg "+key+" v Y1\n"))
		require.Equal(t, "QU e1000 rn\n", ann.exchange("lg "+key+" v Y2\n"))
		require.Equal(t, "VA 2\nv0\n", bob.exchange("lg "+key+" v Y1\n"))

		require.Equal(t, "EN\n", bob.exchange("lg "+key+" v p Y2\n"))
		require.Regexp(t, "^LE ", ann.exchange("lg "+key+" v Y2\n"))
	})
}
