//go:build !race

// A node has server.QueryTimeout for a relayed list. With the race detector, a busy machine takes longer to encode 1 MiB.

package system

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlyARelayedListIsCut(t *testing.T) {
	node := durableNode("--memory", "1GiB") // for thousands of leases
	first := durableCluster(t, node, node, node).Nodes[0]
	long := strings.Repeat("<", 230) // each takes six bytes in JSON
	sendEach(t, first, "lg %s e60000", numbered(long, 3000)...)

	relayed := leasectl(t, forwardedPort(t, first), "leases", long, "--limit", "5000")
	require.Regexp(t, `(?s)the list of n2 is cut.*showing \d+ of 3000`, relayed)
	direct := leasectl(t, first, "leases", long, "--limit", "5000")
	require.Equal(t, 3000, strings.Count(direct, long), "their own ports cut nothing")
}
