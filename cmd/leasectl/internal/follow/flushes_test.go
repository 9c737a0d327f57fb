package follow

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/server/admin/api"
)

func TestFlushesCountByTransactionForAMinute(t *testing.T) {
	var tally flushTally
	for i := range oftenFlushed {
		tally.add(Commit{Origin: "one"}, "many rows", "", []string{"a:"})
		tally.add(Commit{Origin: fmt.Sprint(i)}, "many commits", "cure", []string{"b:"})
	}
	for range flushSeconds - 1 {
		require.Equal(t, []api.RuleFlush{{Prefixes: []string{"b:"}, Cause: "many commits", Cure: "cure", Count: oftenFlushed}}, tally.tick())
	}
	require.Empty(t, tally.tick())
	require.Empty(t, tally.causes)
}
