package nodes

import (
	"bytes"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/shard/consensus"
)

func TestRecoveryText(t *testing.T) {
	r := consensus.Recovery{
		Node: "n3", Cluster: "6f1c", Voters: []string{"n1", "n2", "n3"}, Members: []string{"n1", "n2", "n3", "n4"}, Shards: 1024, Entries: 77,
		Wait: 36100 * time.Millisecond, Closed: 72500 * time.Millisecond,
	}
	var b bytes.Buffer
	require.NoError(t, recoveryText(&b, &r, "/var/lib/lc", false))
	require.Equal(t, "node         n3, with 77 entries in its log\n"+
		"cluster      6f1c, 1024 shards, voters until now: n1, n2, n3\n"+
		"other nodes  n1, n2, n4: stop them; empty their data directories and let them join again under other ids, or under their own after `leasectl forget n1`\n"+
		"shards       will be served 36s after the start; all are in doubt until the database is fenced, and not cached for 72s in any case\n"+
		"next         add --i-lost-the-majority, if the others cannot return; nothing was changed\n", b.String())
	b.Reset()
	require.NoError(t, recoveryText(&b, &r, "/var/lib/lc", true))
	require.Contains(t, b.String(), "next         start leasecached on /var/lib/lc\n")
}
