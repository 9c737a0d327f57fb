package consensus

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/peer"
	"github.com/leasecache/leasecache/internal/test/bubble"
	"github.com/leasecache/leasecache/shard/control"
)

// 1 An older node owns k. 2 The follower dies. 3 That node serves v0 without a bound.
func TestSchedule_L11_FollowingNeedsNewReleases(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newObserver(t)
		var nodes []*running
		for i, host := range []string{"a", "b", "c"} {
			c := o.config(host, "a:1", "b:1", "c:1").at(host)
			c.Release = []string{"2", "", ""}[i]
			nodes = append(nodes, o.start(c))
		}
		o.eventually("all vote", 30*time.Second, func() bool { return started(nodes) && allVote(nodes) })
		install := func(string) (string, error) { return "x", nil }
		_, err := nodes[0].Operator().ChangeFollowed(t.Context(), install)
		require.ErrorContains(t, err, "b runs a release without followers, and c runs")

		for i := 1; i < 3; i++ {
			require.NoError(t, nodes[i].stopClean())
			upgraded := nodes[i].cfg
			upgraded.Release = "3"
			nodes[i] = o.start(upgraded)
			o.eventually("a knows the new version", 30*time.Second, func() bool { return nodes[0].Operator().Overview().Nodes[i].Release == "3" })
		}
		agreed, err := nodes[0].Operator().ChangeFollowed(t.Context(), install)
		require.NoError(t, err)
		require.Equal(t, control.Followed{Changes: 1, Document: "x"}, agreed)

		refused := ""
		for _, n := range nodes {
			refused += n.admit(peer.Hello{Node: "d", Birth: "d"}, []byte(`{"Peer":"d:1","Release":"0.3.0"}`)).Refused
		}
		require.Contains(t, refused, "which the release of d does not know")
	})
}
