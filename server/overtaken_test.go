package server

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	internode "github.com/leasecache/leasecache/internal/peer"
	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/server/owner"
	"github.com/leasecache/leasecache/shard"
)

const overtaken = "SERVER_ERROR " + protocol.TextOvertaken + "\n"

// waitingForMemory returns a client whose requests wait for memory until release is called. In them, BODY stands for 20000 bytes.
func waitingForMemory(t *testing.T, s *Server, requests string) (p *testClient, release func()) {
	taken := int(s.budget.Limit() / 16 * 15)
	s.budget.Add(taken)
	p = dial(t, s)
	p.send(strings.ReplaceAll(requests, "BODY", strings.Repeat("o", 20000)))
	require.Eventually(t, s.budget.Awaited, time.Minute, time.Millisecond)
	return p, func() { s.budget.Add(-taken) }
}

// R20: 1 A store waits for memory. 2 Another client's change of its key is acknowledged. 3 The store is executed.
func TestSchedule_R20_AStoreThatWaitsForMemory(t *testing.T) {
	const set = "set K 0 0 20000\nBODY\n"
	eachTransport(t, 2, func(t *testing.T, loops int) {
		nodes := startNodes(t, 2, loops, nil)
		other := dial(t, nodes[1].Server)
		for i, c := range []struct{ waits, meanwhile, want string }{
			{set, "delete K\n", overtaken + "EN\n"},
			{set, "md K\n", overtaken + "EN\n"},
			{set, "ld K\n", overtaken + "EN\n"},
			{set, "touch K -1\n", overtaken + "EN\n"},
			{set, "flush_all\n", overtaken + "EN\n"},
			{set, "lp k\n", overtaken + "EN\n"},
			{set, "lp other\n", "STORED\nHD s20000\n"},
			{set + set, "set K 0 0 1\nn\n", overtaken + overtaken + "EN\n"},
			{"ms K 20000\nBODY\n", "delete K\n", overtaken + "EN\n"},
			{"add K 0 0 20000\nBODY\n", "delete K\n", overtaken + "EN\n"},
			{"ms K 20000 ME\nBODY\n", "delete K\nadd K 0 0 1\nn\n", overtaken + "HD s1\n"},
			{"set x 0 0 20000\nBODY\ndelete K\nset K 0 0 1\no\n", "delete K\n", "STORED\nNOT_FOUND\n" + overtaken + "EN\n"},
			{set, "delete another\n", "STORED\nHD s20000\n"},
			{set + "delete K\nflush_all\n" + set, "", "STORED\nDELETED\nOK\nSTORED\nHD s20000\n"},
		} {
			for at := range nodes {
				if at == 1 && i > 0 && !strings.Contains(c.want, "s20000") {
					continue // the owner's part is the same for a forwarded store
				}
				key := keysOf("k", at, 2, i+1)[i]
				p, release := waitingForMemory(t, nodes[0].Server, strings.ReplaceAll(c.waits, "K", key))
				if at == 1 || strings.HasPrefix(c.meanwhile, "set") {
					time.Sleep(transit)
				}
				other.exchange(strings.ReplaceAll(c.meanwhile, "K", key))
				release()
				require.Equal(t, c.want, p.exchange("mg "+key+" s\n"), "%q at node %d", c, at)
				require.Equal(t, "STORED\nHD s3\n", p.exchange("set "+key+" 0 0 3\nnew\nmg "+key+" s\n"), "the next store has not waited")
			}
		}
	})
}

// transit is far more than the time between two nodes, by which an owner takes a wait for shorter than it was.
const transit = 500 * time.Millisecond

func TestSchedule_R20_AShardMovesDuringTheWait(t *testing.T) {
	nodes, key := startNodes(t, 2, 2, nil), keysOf("k", 1, 2, 1)[0]
	p, release := waitingForMemory(t, nodes[0].Server, "set "+key+" 0 0 20000\nBODY\n")
	dial(t, nodes[1].Server).exchange("delete " + key + "\n")
	require.NoError(t, nodes[0].Host().Open(shard.Of([]byte(key), 16), owner.Start{Epoch: 6}))
	release()
	require.Equal(t, overtaken+"EN\n", p.exchange("me "+key+"\n"))
}

func TestSchedule_R20_AStoreThatWaitsForAMove(t *testing.T) {
	m := &callInterceptor{}
	nodes := startNodes(t, 2, 2, func(c *Config) { c.forwardTimeout = time.Minute; m.install(c) })
	m.intercept.Store(new(func(internode.Call) (bool, error) { return true, internode.ErrMoved }))
	p, moving, local := dial(t, nodes[0].Server), keysOf("k", 1, 2, 2), keysOf("k", 0, 2, 1)[0]
	named := strings.NewReplacer("A", moving[0], "B", moving[1], "C", local).Replace
	p.send(named("ms A 1 q\no\nms B 1 q\no\nms B 1 q\no\nms C 1 q\no\n")) // the last two wait behind the others
	require.Eventually(t, func() bool { return m.calls.Load() > 0 }, time.Minute, time.Millisecond)
	time.Sleep(transit)
	dial(t, nodes[1].Server).exchange(named("delete A\ndelete C\n"))
	m.intercept.Store(nil)
	require.Equal(t, overtaken+overtaken+"EN\nHD\nEN\n", p.exchange(named("mg A\nmg B\nmg C\n")))
	require.EqualValues(t, 1, nodes[1].Snapshot().Unavailable["overtaken"])
}

func TestAStoreThatWaitsOutlivesItsClient(t *testing.T) {
	s := start(t, nil)
	gone, release := waitingForMemory(t, s, "set k 0 0 20000 noreply\nBODY\n")
	require.NoError(t, gone.nc.Close())
	release()
	p := dial(t, s)
	require.Eventually(t, func() bool { return p.exchange("mg k\n") == "HD\n" }, time.Minute, time.Millisecond)
}

func TestSmallRequestsPassTheLineForMemory(t *testing.T) {
	eachTransport(t, 2, func(t *testing.T, loops int) {
		s := start(t, func(c *Config) { c.Loops = loops })
		s.budget.Add(int(s.budget.Limit() / 4 * 3))
		dial(t, s).send("set large 0 0 1000000\n" + strings.Repeat("v", 10000))
		require.Eventually(t, s.budget.Awaited, time.Minute, time.Millisecond)
		value := strings.Repeat("v", 20000)
		require.Equal(t, "HD\nVA 20000\n"+value+"\n", dial(t, s).exchange("ms k 20000\n"+value+"\nmg k v\n"))
		require.True(t, s.budget.Awaited(), "the large one still waits")
	})
}
