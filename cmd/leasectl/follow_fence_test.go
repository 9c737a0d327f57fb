package main

import (
	"slices"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/process"
)

func TestFollowerAlsoFences(t *testing.T) {
	process.NeedsCluster(t)
	w := newFollowedWorld(t)
	nodes := process.StartCluster(t, slices.Repeat([]process.Options{{Flags: []string{"--shards", "16"}}}, 3)...)
	nodes.AwaitVoters()
	w.use(nodes.Nodes[0])
	w.ctl(0, "fence", "install", "--postgres", w.dsn)
	f := w.start("--fence")
	w.use(nodes.Nodes[1])
	require.NoError(t, nodes.Nodes[0].Stop())
	w.ctl(0, "flush", "--doubt")
	awaitHit(w, w.products, 1, 120)
	require.Zero(t, f.says(1, "msg=fenced").end(syscall.SIGTERM))
}
