package system

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/process"
)

// n2 has only just joined, so it is not stable enough for a vote yet.
func TestTwoNodesShrinkToTheOneWithoutAVote(t *testing.T) {
	process.NeedsTime(t)
	for way, via := range map[string]int{"forget at the voter": 0, "forget at the other": 1, "leave on stop": -1} {
		t.Run(way, func(t *testing.T) {
			t.Parallel()
			c := process.StartCluster(t, warmNode(fmt.Sprint("--leave-on-stop=", via < 0)), warmNode())
			c.AwaitEven()
			n1, n2 := c.Nodes[0], c.Nodes[1]
			keys := storeValues(t, n2, numbered("k", 50))
			if via < 0 {
				require.NoError(t, n1.Stop())
			} else {
				leasectl(t, n2, "drain", "n1", "--wait")
				require.Contains(t, leasectl(t, c.Nodes[via], "forget", "n1"), "n2 is the only node left")
				_ = n1.Kill() // it may have ended by itself
			}
			leasectl(t, n2, "set", "session-ttl", "9s") // this needs a majority
			require.Regexp(t, `\nn2 +alive +leads`, leasectl(t, n2, "nodes"))
			require.Equal(t, len(keys), hitsOf(t, n2, keys))
		})
	}
}

func TestNodesPublishTheirNamesAndZones(t *testing.T) {
	t.Parallel()
	name := strings.Replace(process.ReserveAddr(t), "127.0.0.1", "localhost", 1)
	c := process.StartCluster(t, warmNode("--cluster", name, "--zone", "east"), warmNode())
	c.AwaitEven()
	want := regexp.MustCompile(`\nn1 .* localhost:\d+ .* east +the majority needs its vote\nn2 .* -\n`)
	c.Await("the nodes are listed", func() error {
		if nodes := leasectl(t, c.Nodes[1], "nodes"); !want.MatchString(nodes) {
			return errors.New(nodes)
		}
		return nil
	})
}
