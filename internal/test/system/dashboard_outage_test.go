//go:build !race

package system

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client/store"
	"github.com/leasecache/leasecache/internal/test/browser"
	"github.com/leasecache/leasecache/internal/test/netlab"
	"github.com/leasecache/leasecache/internal/test/process"
	"github.com/leasecache/leasecache/server/admin/api"
)

const outageCarts = 200

// storeCarts declares the prefix cart:, and stores values in all shards.
func (in *incident) storeCarts() {
	in.AwaitVoters()
	_, code := in.leasectl(0, "durable", "add", "cart:")
	require.Zero(in.t, code)
	carts := store.New[int, string](in.client(), "cart", time.Hour)
	for id := range outageCarts {
		require.NoError(in.t, carts.Set(in.t.Context(), id, "a book"))
	}
}

// awaitAdvice waits until the findings of doctor contain a text. None of them may ever contain a harmful one.
func (in *incident) awaitAdvice(node int, text string, harmful ...string) {
	in.t.Helper()
	in.await("doctor says "+text, func() error {
		var report struct{ Findings []api.Finding }
		out, _ := in.leasectl(node, "doctor", "-o", "json")
		require.NoError(in.t, json.Unmarshal([]byte(out), &report))
		findings := fmt.Sprint(report.Findings)
		for _, advice := range harmful {
			require.NotContains(in.t, findings, advice)
		}
		if !strings.Contains(findings, text) {
			return fmt.Errorf("%s", findings)
		}
		return nil
	})
}

// Two nodes die, and one returns without its journal. So the other one has the only copies of the shards that they shared.
func TestDashboardInAnOutage(t *testing.T) {
	process.NeedsCluster(t)
	b := startBrowser(t)
	if b == nil {
		return
	}
	in := newIncident(t, onLoopback(3)...)
	in.storeCarts()
	b.Open(in.Nodes[0].URL("/"))

	t.Log("durable values have their table, and count as memory")
	b.Shows("#durable td", "cart:")
	b.Shows("#durable [data-label=Values]", fmt.Sprint(outageCarts))
	b.Shows("#memory", "cart:")
	b.Shows("[data-node=n1] [data-label=Backups]", "all")
	b.Type("#key", "cart:absent"+browser.Enter)
	b.Shows("#inspected", "a miss, and no lease: the key is durable")

	var onN2AndN3 string
	for id := 0; onN2AndN3 == ""; id++ {
		var key api.OwnedKey
		reply, err := in.Nodes[0].HTTP().Get(in.Nodes[0].URL(fmt.Sprint(api.PathKey, "?key=cart:", id)))
		require.NoError(t, err)
		require.NoError(t, errors.Join(json.NewDecoder(reply.Body).Decode(&key), reply.Body.Close()))
		if key.Backup != "" && !slices.Contains([]string{key.Node, key.Backup}, "n1") {
			onN2AndN3 = key.Key
		}
	}

	t.Log("the survivor has no backups, and warns against forget")
	harmful := []string{"drain", "forget n2", "forget n3", "network is partitioned between", "n2 is slow"}
	require.NoError(t, in.Nodes[1].Kill())
	require.NoError(t, in.Nodes[2].Kill())
	in.awaitAdvice(0, "wait for n2, n3", harmful...)
	b.Shows("#findings", "Do not run leasectl forget")
	b.Shows("[data-node=n1] [data-label=Backups]", "missing")
	b.Shows("[data-node=n3] [data-label=Backups]", "only here")
	b.Shows("#durable", "lack the values of n2, n3")
	in.awaitAdvice(0, "has lost its quorum", harmful...)

	t.Log("the node that restores the quorum is not partitioned, and the dead one is not to be forgotten")
	journal := filepath.Join(in.DataDir(1), "durable-journal")
	require.DirExists(t, journal)
	require.NoError(t, os.RemoveAll(journal))
	in.Spawn(1)
	in.awaitAdvice(0, "shards wait for n3 ", harmful...)
	b.Shows("#findings", "shards wait for n3")
	b.Type("#key", onN2AndN3+browser.Enter)
	b.Shows("#inspected", "durable keys wait for")
	require.NotContains(t, b.Eval("$('#inspected').textContent"), "no reply")

	t.Log("the advice brings all values back")
	in.Start(2)
	b.Shows("#durable [data-label=Values]", fmt.Sprint(outageCarts))
	b.Shows("[data-node=n3] [data-label=Backups]", "all")
	b.Shows("#inspected", "a hit")
}

func TestAdviceAcrossAPartition(t *testing.T) {
	process.NeedsCluster(t)
	t.Parallel()
	lab := netlab.New(t, 3)
	in := newIncident(t, inLab(lab)...)
	in.storeCarts()
	harmful := []string{"drain", "forget n"}

	t.Log("a node that is cut off cannot tell that the others run, and gives none of them up")
	lab.CutBoth(2, 0)
	lab.CutBoth(2, 1)
	in.awaitAdvice(2, "n3 is cut off from the majority", harmful...)
	in.awaitAdvice(2, "n3 reaches no copy of the durable values", harmful...)
	in.awaitAdvice(0, "n3 does not reply", harmful...)

	t.Log("a partition of the last two nodes is none to drain")
	require.NoError(t, in.Nodes[1].Kill())
	in.awaitAdvice(0, "has lost its quorum", "drain")
	in.awaitAdvice(0, "n2 is down", harmful...)

	t.Log("the partition of a whole cluster is still found")
	lab.Heal()
	in.Start(1)
	in.AwaitEven()
	leader := in.Leader()
	a, b := (leader+1)%3, (leader+2)%3
	lab.CutBoth(a, b)
	in.awaitAdvice(leader, fmt.Sprintf("partitioned between n%d and n%d", min(a, b)+1, max(a, b)+1))
	in.awaitAdvice(leader, " drain n")
}
