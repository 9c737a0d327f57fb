package consensus

import (
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/peer"
	"github.com/leasecache/leasecache/internal/test/bubble"
	"github.com/leasecache/leasecache/shard/control"
)

func TestUsersNeedNewReleases(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newObserver(t)
		var nodes []*running
		for i, host := range []string{"a", "b", "c"} {
			c := o.config(host, "a:1", "b:1", "c:1").at(host)
			c.Release = []string{"2", "2", ""}[i]
			nodes = append(nodes, o.start(c))
		}
		o.eventually("all vote", 30*time.Second, func() bool { return started(nodes) && allVote(nodes) })
		add := func(through *running) (control.Users, error) {
			return through.Operator().ChangeUsers(t.Context(), func(text string, _ []string) (string, error) { return text + "x", nil })
		}
		_, err := add(nodes[0])
		require.ErrorContains(t, err, "c runs a release without users")

		require.NoError(t, nodes[2].stopClean())
		upgraded := nodes[2].cfg
		upgraded.Release = "3"
		nodes[2] = o.start(upgraded)
		o.eventually("a knows the new version", 30*time.Second, func() bool { return nodes[0].Operator().Overview().Nodes[2].Release == "3" })
		var together sync.WaitGroup
		for _, n := range nodes {
			together.Go(func() {
				_, err := add(n)
				assert.NoError(t, err)
			})
		}
		together.Wait()
		users, err := add(nodes[0])
		require.NoError(t, err)
		require.Equal(t, control.Users{Changes: 4, Document: "xxxx"}, users, "no change is lost")

		refused := ""
		for _, n := range nodes {
			refused += n.admit(peer.Hello{Node: "d", Birth: "d"}, []byte(`{"Peer":"d:1"}`)).Refused
		}
		require.Contains(t, refused, "has users, which the release of d does not know")
	})
}
