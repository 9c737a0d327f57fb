package diagnosis

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/server/admin/api"
)

// withCarts gives each pair of nodes the durable values of four shards.
func (c *cluster) withCarts() *cluster {
	for _, pair := range [][]string{{"n1", "n2"}, {"n1", "n3"}, {"n2", "n3"}} {
		c.Placements = append(c.Placements, api.Placement{Nodes: pair, Shards: 4})
	}
	return c
}

// restart leaves the links of a node as its downtime has made them.
func (c *cluster) restart(node int, hasSession bool) {
	c.links(cut, node, (node+1)%3, (node+2)%3)
	c.of(node).Status.UptimeMS, c.of(node).StallUS = 2000, 80_000
	if !hasSession {
		c.of(node).Status.Ready, c.of(node).Status.SessionMS = false, 0
	}
}

func TestAdviceInAnOutage(t *testing.T) {
	onlyOnN3 := api.Placement{Nodes: []string{"n3"}, Shards: 3}
	for name, tc := range map[string]struct {
		change      func(*cluster)
		says, lacks []string
	}{
		"a node that has just restored the quorum": {
			func(c *cluster) { c.lose(refused, n3); c.restart(n2, false) },
			[]string{"n2 is starting"}, []string{"partitioned", "slow", "drain", "forget"},
		},
		"a young node without its links": {
			func(c *cluster) { c.restart(n2, true) },
			[]string{"n2 is starting", "no link to n1 and n3 yet"}, []string{"partitioned", "slow", "drain"},
		},
		"a young node that serves": {
			func(c *cluster) { c.restart(n2, true); c.links(api.Link{RoundTripUS: 90_000, Lost: 0.8}, n2, n1, n3) },
			nil, []string{"n2"},
		},
		"a node that has not entered the cluster yet": {
			func(c *cluster) { c.lose("n2: this node is starting", n2) },
			[]string{"n2 is starting"}, []string{"hangs", "restart it"},
		},
		"a node that is cut off": {
			func(c *cluster) { c.withCarts().lose("timeout", n2, n3); c.Leader, c.NoLeader = "", "no majority" },
			[]string{"n1 reaches no copy of the durable values of 4 shards", "Do not run"}, []string{"wait for", "no backup"},
		},
		"a dead majority, before its leader is missed": {
			func(c *cluster) { c.lose(refused, n2, n3) },
			[]string{"n2 is down"}, []string{"forget"},
		},
		"a dead node whose values have other copies": {
			func(c *cluster) { c.withCarts().lose(refused, n3) },
			[]string{"run `leasectl forget n3`", "8 shards have no backup"}, []string{"wait for"},
		},
		"a dead owner without backups": {
			func(c *cluster) { c.withCarts().lose(refused, n3); c.Placements = append(c.Placements, onlyOnN3) },
			[]string{"Do not run `leasectl forget` for it", "the durable keys of 3 shards wait for n3"}, []string{"forget n3"},
		},
		"two dead nodes": {
			func(c *cluster) { c.withCarts().lose(refused, n2, n3); c.Leader, c.NoLeader = "", "no majority" },
			[]string{"the durable keys of 4 shards wait for n2, n3", "8 shards have no backup"}, []string{"forget n"},
		},
		"shards that wait under a new owner": {
			func(c *cluster) {
				c.lose(refused, n3)
				c.Placements = []api.Placement{{Nodes: []string{"n3"}, Shards: 3, Waiting: true}}
			},
			[]string{"the durable keys of 3 shards wait for n3"}, []string{"forget n3", "no backup"},
		},
		"a slow node": {
			func(c *cluster) { c.withCarts().of(n2).StallUS = 80_000 },
			[]string{"leasectl drain n2"}, nil,
		},
		"a slow node beside a dead one": {
			func(c *cluster) { c.lose(refused, n3); c.of(n2).StallUS = 80_000 },
			[]string{"n2 is slow"}, []string{"drain"},
		},
		"a slow node that has the only backups": {
			func(c *cluster) { c.withCarts().of(n2).StallUS = 80_000; c.Nodes[n3].Draining = true },
			[]string{"n2 is slow"}, []string{"drain n2"},
		},
		"a drained node beside a dead one": {
			func(c *cluster) { c.lose(refused, n3); c.Nodes[n2].Draining, c.Nodes[n2].Shards = true, 0 },
			[]string{"n2 is drained"}, []string{"forget n2"},
		},
		"an upgrade beside a dead node": {
			func(c *cluster) { c.lose(refused, n3); c.Nodes[n2].Version = "3" },
			[]string{"Restart no node during the outage of n3. Finish the upgrade"}, nil,
		},
		"an upgrade": {
			func(c *cluster) { c.Nodes[n2].Version = "3" },
			[]string{"Finish the upgrade"}, []string{"Restart no node"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := healthy()
			tc.change(c)
			Examine(&c.Overview)
			for _, text := range tc.says {
				require.Contains(t, fmt.Sprint(c.Findings), text)
			}
			for _, text := range tc.lacks {
				require.NotContains(t, fmt.Sprint(c.Findings), text)
			}
		})
	}
}

func TestASingleNodeNeedsNoBackup(t *testing.T) {
	c := healthy()
	c.Nodes, c.Placements = c.Nodes[:1], []api.Placement{{Nodes: []string{"n1"}, Shards: 12}}
	Examine(&c.Overview)
	require.Empty(t, c.Findings)
	require.EqualValues(t, 12, c.Nodes[n1].OnlyCopies)
}

func TestTheBlockedKeysThatAreLeftOutAreCounted(t *testing.T) {
	c := healthy()
	doubt := api.Blocked{By: api.ByDoubt}
	c.of(n1).Blocked, c.of(n1).MoreBlocked = []api.Blocked{doubt, doubt, doubt}, 5
	c.of(n2).Blocked = []api.Blocked{doubt, {By: api.ByIntent}}
	Examine(&c.Overview)
	require.Len(t, c.Blocked, 4)
	require.EqualValues(t, 6, c.MoreBlocked)
}
