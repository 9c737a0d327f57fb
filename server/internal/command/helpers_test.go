package command

import (
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	internode "github.com/leasecache/leasecache/internal/peer"
	"github.com/leasecache/leasecache/server/reply"
	"github.com/leasecache/leasecache/server/transport"
	"github.com/leasecache/leasecache/shard/single"
)

// NewServer returns a connection to a server that accepts no clients, and a function that stops it. TestMain sets it.
var NewServer func(t testing.TB, keeper *single.Keeper, memory int64, maxItem int) (internode.Conversation, func())

const maxHeld = 8 << 20

// start returns the Node of a server without a cluster, and stops that after the test.
func start(t testing.TB) *Node {
	keeper, err := single.Ephemeral(single.Options{Shards: 16, ClusterID: "test"}, true)
	require.NoError(t, err)
	c, stop := NewServer(t, keeper, 64<<20, 0)
	t.Cleanup(func() {
		stop()
		require.NoError(t, keeper.Close())
	})
	return c.(*peerConn).node
}

func tokenOf(t testing.TB, line string) string {
	t.Helper()
	m := regexp.MustCompile(` L(\d+)`).FindStringSubmatch(line)
	require.NotNil(t, m, "no token in %q", line)
	return m[1]
}

// testExecutor is an executor without a transport.
type testExecutor struct {
	*executor
	t testing.TB
}

// discardingQueue discards late replies.
type discardingQueue struct {
	reply.Queue
	budget *reply.Budget
}

func newDiscardingQueue() *reply.Queue {
	u := &discardingQueue{budget: reply.NewBudget(2*maxHeld, func() {})}
	u.Init(u, maxHeld, u.budget)
	return &u.Queue
}

func (u *discardingQueue) Settled() {}

func (u *discardingQueue) Write() {
	ready, _, _ := u.Collect(nil, false, func() []byte { return nil })
	u.budget.Add(-len(ready))
}

func newTestExecutor(t testing.TB) testExecutor {
	return testExecutor{newExecutor(start(t), newDiscardingQueue()), t}
}

// do executes complete requests and returns the replies, which are valid until the next call.
func (f testExecutor) do(b []byte) []byte {
	used, state := f.feed(b, f.node.Session.Read())
	if used != len(b) || state != transport.ReadMore {
		f.t.Fatalf("%q: used %d of %d, state %d", b, used, len(b), state)
	}
	return f.takeReplies()
}

// doAll is do for requests with more replies than one batch.
func (f testExecutor) doAll(b []byte) (replies []byte) {
	for {
		used, state := f.feed(b, f.node.Session.Read())
		replies, b = append(replies, f.takeReplies()...), b[used:]
		if state != transport.FeedMore {
			require.Equal(f.t, transport.ReadMore, state)
			require.Empty(f.t, b)
			return replies
		}
	}
}
