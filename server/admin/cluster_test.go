package admin

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/server/admin/api"
	"github.com/leasecache/leasecache/shard"
	"github.com/leasecache/leasecache/shard/control"
)

// fakeCluster is a cluster of one node that records the last command.
type fakeCluster struct {
	Cluster // nil: the tests of leasectl follow real clusters

	command string
	limit   time.Duration // of the last Move
	err     error
	why     string // why there is no leader; "" if there is one

	epochs []shard.Epoch // the result of Doubt
	hold   error         // the result of HoldRollout
	disk   string        // why it cannot write
	users  control.Users
}

func (f *fakeCluster) ChangeUsers(_ context.Context, change func(string, []string) (string, error)) (control.Users, error) {
	text, err := change(f.users.Document, []string{"n1"})
	if err == nil {
		f.users = control.Users{Changes: f.users.Changes + 1, Document: text}
	}
	return f.users, err
}

func (f *fakeCluster) ChangeDurable(context.Context, func(shard.Prefixes) (shard.Prefixes, error), func() error) error {
	return errors.ErrUnsupported
}

func (f *fakeCluster) HoldRollout() error { return f.hold }

func (f *fakeCluster) Overview() control.Overview {
	v := control.Overview{
		Node: "n1", Cluster: "c1", Leader: "n1", Term: 7,
		Nodes: []control.NodeStatus{
			{ID: "n1", Member: control.Member{Client: "h:1", Admin: "h:2", Peer: "h:3", Weight: 9 << 20, Session: 4}, Votes: true, Shards: 1, TTL: time.Second, Heard: 400 * time.Millisecond},
			{ID: "n2", Member: control.Member{Draining: true, Removed: true}, Heard: -1},
		},
		Shards: []control.ShardStatus{{Owner: "n1", Epoch: 5, To: "n2"}},
	}
	if f.why != "" {
		v.Leader, v.Why = "", f.why
	}
	return v
}

func (f *fakeCluster) Gauges() control.Gauges {
	return control.Gauges{Leads: true, Term: 7, SessionLeft: 2500 * time.Millisecond, Owned: 7, Moved: 3, Stayed: 1, Disk: f.disk}
}

func (f *fakeCluster) Move(ctx context.Context, _ shard.ID, to string) error {
	end, _ := ctx.Deadline()
	f.limit = time.Until(end)
	f.command = "move " + to
	return f.err
}

func (f *fakeCluster) Drain(_ context.Context, node string, on bool) error {
	f.command = map[bool]string{true: "drain ", false: "undo "}[on] + node
	return f.err
}

func (f *fakeCluster) SetTTL(_ context.Context, ttl time.Duration) error {
	f.command = "sessions of " + ttl.String()
	return f.err
}

func (f *fakeCluster) Forget(_ context.Context, node string) (string, error) {
	f.command = "forget " + node
	return "n1 is left alone", f.err
}

func (f *fakeCluster) Doubt(context.Context) ([]shard.Epoch, error) {
	f.command = "doubt"
	return f.epochs, f.err
}

func TestOperatorCommands(t *testing.T) {
	n, f := start(t), &fakeCluster{disk: "it is full"}
	var e api.Error
	require.Equal(t, http.StatusConflict, n.call("GET", api.PathNodes, "", &e))
	require.Contains(t, e.Error, "start it with --data-dir")
	n.admin.cluster = f
	require.Equal(t, api.Nodes{Node: "n1", Cluster: "c1", Leader: "n1", Term: 7, DiskError: "it is full", Nodes: []api.Node{
		{ID: "n1", Clients: "h:1", Admin: "h:2", Peers: "h:3", Alive: new(true), Leads: true, Votes: true, Shards: 1, MemoryBytes: 9 << 20, HeardMS: 400, VoteNeeded: true},
		{ID: "n2", Alive: new(false), Draining: true, Forgotten: true, HeardMS: -1},
	}}, get[api.Nodes](n, api.PathNodes))
	require.Equal(t, []api.Owner{{Node: "n1", Epoch: 5, MovesTo: "n2"}}, get[api.Owners](n, api.PathOwners).Shards)
	for _, c := range []struct{ path, body, command string }{
		{api.PathMove, `{"shard":3,"node":"n2"}`, "move n2"},
		{api.PathDrain, `{"node":"n2"}`, "drain n2"},
		{api.PathDrain, `{"node":"n2","undo":true}`, "undo n2"},
		{api.PathSet, `{"session_ttl_ms":5000}`, "sessions of 5s"},
		{api.PathForget, `{"node":"n2"}`, "forget n2"},
	} {
		f.err, f.command = nil, ""
		var done api.Done
		require.Equal(t, http.StatusOK, n.call("POST", c.path, c.body, &done))
		require.True(t, done.OK)
		require.Equal(t, c.command, f.command)
		require.Equal(t, c.path == api.PathForget, done.Says != "")
		f.err = errors.New("no leader")
		require.Equal(t, http.StatusServiceUnavailable, n.call("POST", c.path, c.body, &e))
		require.Equal(t, "no leader", e.Error)
		f.err = fmt.Errorf("as things are: %w", &control.Refusal{Text: "do something else"})
		require.Equal(t, http.StatusConflict, n.call("POST", c.path, c.body, &e))
		require.Equal(t, "as things are: do something else", e.Error)
		for _, bad := range []string{"", `{"nod":"n2"}`, "["} {
			f.command = ""
			require.Equal(t, http.StatusBadRequest, n.call("POST", c.path, bad, &e), bad)
			require.Empty(t, f.command)
		}
	}
}

func TestBadSessionTTL(t *testing.T) {
	n, f := start(t), &fakeCluster{}
	n.admin.cluster = f
	for _, ttl := range []string{"0", "-1", "999", "30001", "9223372036854775807"} {
		var e api.Error
		require.Equal(t, http.StatusConflict, n.call("POST", api.PathSet, `{"session_ttl_ms":`+ttl+`}`, &e))
		require.Contains(t, e.Error, "from 1s to 30s")
	}
	require.Empty(t, f.command)
}

func TestReadinessWithoutLeader(t *testing.T) {
	n, f := start(t), &fakeCluster{why: "1 of 3 voters reachable; waiting for n2 or n3"}
	n.admin.cluster = f
	require.Equal(t, "ready\n", get[string](n, "/readyz"), "ready until its session expires")
	f.hold = errors.New("the others need it")
	var hold string
	require.Equal(t, http.StatusServiceUnavailable, n.call("GET", "/readyz", "", &hold))
	require.Contains(t, hold, "the others need it")
	f.hold = nil
	s := get[api.Status](n, api.PathStatus)
	require.Equal(t, f.why, s.NoLeader)
	require.EqualValues(t, 2500, s.SessionMS)
	require.Empty(t, s.DiskError)
	require.NoError(t, n.srv.Stop(context.Background()))
	var why string
	require.Equal(t, http.StatusServiceUnavailable, n.call("GET", "/readyz", "", &why))
	require.Contains(t, why, "; no leader: 1 of 3 voters reachable; waiting for n2 or n3")
	f.disk = "it is full"
	require.Equal(t, http.StatusServiceUnavailable, n.call("GET", "/readyz", "", &why))
	require.Contains(t, why, "; it is full")
	require.Equal(t, f.disk, get[api.Status](n, api.PathStatus).DiskError)
}

// Dashboards use the names and labels of all metrics, so a release must not change them.
func TestMetricsOfACluster(t *testing.T) {
	n := start(t)
	n.do("get a\n")
	registry := prometheus.NewPedanticRegistry()
	registry.MustRegister(collector{n.srv, &fakeCluster{disk: "it is full"}})
	problems, err := testutil.GatherAndLint(registry)
	require.NoError(t, err)
	require.Empty(t, problems)

	families, err := registry.Gather()
	require.NoError(t, err)
	var series strings.Builder
	for _, f := range families {
		for _, m := range f.Metric {
			series.WriteString(f.GetName())
			for _, l := range m.Label {
				fmt.Fprintf(&series, " %s=%q", l.GetName(), l.GetValue())
			}
			series.WriteByte('\n')
		}
	}
	want, err := os.ReadFile("testdata/metrics.txt")
	require.NoError(t, err)
	require.Equal(t, string(want), series.String())
	require.NoError(t, testutil.GatherAndCompare(registry, strings.NewReader("# HELP leasecache_disk_failing Whether writes to this node's data directory are failing.\n"+
		"# TYPE leasecache_disk_failing gauge\nleasecache_disk_failing 1\n"), "leasecache_disk_failing"))
}

func TestIncompleteFlush(t *testing.T) {
	n, f := start(t), &fakeCluster{}
	var done api.Flushed
	require.Equal(t, http.StatusOK, n.call("POST", api.PathFlush, `{}`, &done))
	require.NotZero(t, done.Shards)
	require.False(t, done.Doubt)
	require.Empty(t, f.command)

	var e api.Error
	require.Equal(t, http.StatusConflict, n.call("POST", api.PathFlush, `{"doubt":true}`, &e))
	require.Contains(t, e.Error, "cannot record doubts")
	n.admin.cluster = f
	f.err = errors.New("no leader")
	require.Equal(t, http.StatusServiceUnavailable, n.call("POST", api.PathFlush, `{"doubt":true}`, &e))
	require.Equal(t, "nothing was done: no leader", e.Error)
	f.epochs = make([]shard.Epoch, done.Shards)
	f.epochs[1] = 1
	require.Equal(t, http.StatusServiceUnavailable, n.call("POST", api.PathFlush, `{"doubt":true}`, &e))
	require.Contains(t, e.Error, "not agreed on (no leader)")
	require.Contains(t, e.Error, "shards 0,2")
	// The epoch is agreed on, but the owner has not applied it.
	f.err = nil
	for i := range f.epochs {
		f.epochs[i] = 1
	}
	f.epochs[0] = shard.MaxEpoch
	require.Equal(t, http.StatusServiceUnavailable, n.call("POST", api.PathFlush, `{"doubt":true,"wait_ms":100}`, &e))
	require.Contains(t, e.Error, "shards 0: ")
	require.Contains(t, e.Error, "did not execute it")
	require.Equal(t, http.StatusBadRequest, n.call("POST", api.PathFlush, `{"doubt":true,"wait_ms":100000}`, &e))
}

func TestWrongFence(t *testing.T) {
	n := start(t)
	_, cluster, _ := n.srv.Node()
	var e api.Error
	call := func(cluster string, id int, token string) int {
		return n.call("POST", api.PathFence, fmt.Sprintf(`{"cluster":%q,"shard":%d,"token":%q}`, cluster, id, token), &e)
	}
	require.Equal(t, http.StatusConflict, call("another", 0, "1"))
	require.Contains(t, e.Error, "fence the rows of "+cluster)
	require.Equal(t, http.StatusBadRequest, call(cluster, 1<<20, "1"))
	require.Equal(t, http.StatusBadRequest, call(cluster, 0, "0"))
	require.Equal(t, http.StatusConflict, call(cluster, 0, "9223372036854775807"))
	require.Contains(t, e.Error, "too far above the current one")
	require.Equal(t, http.StatusOK, call(cluster, 0, "1"))
}

func TestSigns(t *testing.T) {
	n := start(t)
	signs := get[api.Signs](n, api.PathSigns)
	all := int(signs.ShardCount)
	require.Equal(t, map[uint64]int{0: all}, signs.Shards)
	name := func(cluster string, sign uint64, reply any) int {
		return n.call("POST", api.PathSigns, fmt.Sprintf(`{"cluster":%q,"sign":"%d"}`, cluster, sign), reply)
	}
	require.Equal(t, http.StatusConflict, name("another", 1, new(api.Error)))
	require.Equal(t, http.StatusBadRequest, name(signs.Cluster, 0, new(api.Error)))
	for _, step := range []struct {
		sign uint64
		want api.SignNamed
	}{{1, api.SignNamed{}}, {1<<64 - 1, api.SignNamed{Changed: all}}, {1, api.SignNamed{Refused: all}}} {
		var named api.SignNamed
		require.Equal(t, http.StatusOK, name(signs.Cluster, step.sign, &named))
		require.Equal(t, step.want, named)
	}
	require.Equal(t, map[uint64]int{1<<64 - 1: all}, get[api.Signs](n, api.PathSigns).Shards)
}

func TestLongMoves(t *testing.T) {
	n, f := start(t), &fakeCluster{}
	n.admin.cluster = f
	for query, long := range map[string]bool{"": false, "?wait=1": true} {
		require.Equal(t, http.StatusOK, n.call("POST", api.PathMove+query, `{"node":"n2"}`, new(api.Done)))
		require.Equal(t, long, f.limit > time.Hour)
	}
	nodes := get[api.Nodes](n, api.PathNodes+"?moves=1").Nodes
	require.EqualValues(t, 1, nodes[0].Moves.Leaving)
	require.EqualValues(t, 1, nodes[0].Moves.Left)
	require.Equal(t, &api.Moves{Arriving: 1}, nodes[1].Moves)
}
