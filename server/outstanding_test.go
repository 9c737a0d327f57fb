package server

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	internode "github.com/leasecache/leasecache/internal/peer"
	"github.com/leasecache/leasecache/shard"
)

// A pipeline has the results of one node, although owners reject some of its requests as they do in a move.
func TestPipelineHasItsNormalResultsInMoves(t *testing.T) {
	commands := []string{
		"set K 0 0 1\n1\n", "set K 0 0 1 noreply\n2\n", "add K 0 0 1\n3\n", "incr K 1\n", "append K 0 0 1\n4\n", "ms K 1 q\n5\n",
		"delete K\n", "delete K noreply\n", "md K q\n", "ld K q\n", "touch K -1\n", "gat -1 K k1\n",
		"get K\n", "get k2 K k3\n", "mg K v k q\n", "set K 0 0 2000\n" + strings.Repeat("x", 2000) + "\n",
	}
	small := func(c *Config) { c.MaxItem = 1 << 10 }
	eachTransport(t, 2, func(t *testing.T, loops int) {
		m := &callInterceptor{}
		nodes := startNodes(t, 3, loops, func(c *Config) { small(c); m.install(c) })
		moved := func(c internode.Call) (bool, error) {
			if rand.IntN(8) > 0 {
				return false, nil
			}
			go c.Done(nil, false, internode.ErrMoved)
			return true, nil
		}
		m.intercept.Store(&moved)
		alone, p := dial(t, start(t, small)), dial(t, nodes[0].Server)
		rng := rand.New(rand.NewPCG(1, 2))
		for _, keys := range []int{3, 20, 500} {
			var ask strings.Builder
			for i := range 600 {
				if i%100 == 50 {
					ask.WriteString("flush_all\n")
				}
				ask.WriteString(strings.ReplaceAll(commands[rng.IntN(len(commands))], "K", fmt.Sprint("k", rng.IntN(keys))))
			}
			require.Equal(t, alone.exchange(ask.String()), p.exchange(ask.String()), "%d keys", keys)
		}
	})
}

// The shard is closed for a move that is then cancelled, so its values are available again at once.
func TestPipelineWaitsForAClosedShard(t *testing.T) {
	eachTransport(t, 2, func(t *testing.T, loops int) {
		nodes := startNodes(t, 2, loops, nil)
		p := dial(t, nodes[0].Server)
		for i, n := range nodes {
			key := keysOf("k", i, 2, 1)[0]
			id := shard.Of([]byte(key), 16)
			require.Equal(t, "STORED\n", p.exchange("set "+key+" 0 0 3\nold\n"))
			_, ok := n.Host().Leave(id, 5)
			require.True(t, ok)
			p.send("delete " + key + "\n")
			time.Sleep(800 * time.Millisecond) // a read would have given up
			n.Host().Raise(id, 6)
			require.Equal(t, "DELETED\nEND\n", p.exchange("get "+key+"\n"))
		}
	})
}

func TestPausedPipelineOutlivesItsClient(t *testing.T) {
	eachTransport(t, 2, func(t *testing.T, loops int) {
		nodes := startNodes(t, 2, loops, nil)
		other, keys := dial(t, nodes[1].Server), keysOf("k", 1, 2, 2)
		for i, quiet := range []string{" noreply", ""} { // a reply to a closed connection breaks it
			p, key := dial(t, nodes[0].Server), keys[i]
			p.send("set " + key + " 0 0 1 noreply\n0\n" + strings.Repeat("incr "+key+" 1"+quiet+"\n", 50))
			require.NoError(t, p.nc.Close())
			require.Eventually(t, func() bool { return other.exchange("mg "+key+" v\n") == "VA 2\n50\n" }, time.Minute, time.Millisecond)
		}
	})
}

func TestPausedRequestsShareOneWaitForALostOwner(t *testing.T) {
	t.Parallel()
	nodes, m := startIntercepted(t, 2, 2)
	gone := func(internode.Call) (bool, error) { return true, internode.ErrUnreachable }
	m.intercept.Store(&gone)
	require.Empty(t, dial(t, nodes[0].Server).exchange(strings.Repeat("incr "+keysOf("k", 1, 2, 1)[0]+" 1 noreply\n", 50)))
	require.Less(t, m.calls.Load(), int32(60), "only the first one is retried")
}
