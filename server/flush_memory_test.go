package server

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/server/owner"
	"github.com/leasecache/leasecache/shard"
)

func TestFlushedValuesGiveUpTheirMemory(t *testing.T) {
	for name, flush := range map[string]func(*testClient, *node){
		"now":     func(p *testClient, _ *node) { p.exchange("flush_all\n") },
		"delayed": func(p *testClient, _ *node) { p.exchange("flush_all 1\n") },
		"new tenure": func(p *testClient, n *node) {
			for id := range shard.ID(16) {
				require.NoError(p.t, n.Host().Open(id, owner.Start{Epoch: 6}))
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			n := startNodes(t, 1, 1, nil)[0]
			p := dial(t, n.Server)
			storeAll(t, p, keysOf("old", 0, 1, 500), func(string) string { return strings.Repeat("x", 4000) })
			flush(p, n)
			require.Eventually(t, func() bool { return p.exchange("get old0000\n") == "END\n" }, time.Minute, time.Millisecond)
			storeAll(t, p, []string{"new"}, valueOf)
			require.Eventually(t, func() bool { return n.Snapshot().Memory.Items == 1 }, time.Minute, time.Millisecond)
			require.Equal(t, "HD\n", p.exchange("mg new\n"))
		})
	}
}
