package diagnosis

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/server/admin/api"
)

func TestVerdictCountsTheWaitsOfWrites(t *testing.T) {
	hits := api.Kind{Prefix: "shop/sql:1-a:", Statement: "a", Reads: 800, Hits: 800, Savings: api.Savings{AvoidedUS: 4e6}}
	verdict := func(waitUS int64) string {
		payback := &api.Payback{AvoidedUS: 4e6, HitUS: 1e6, WaitUS: waitUS, Spared: 800, Waits: map[string]int64{"update a": waitUS}}
		all := sumConnectors([]api.Kind{hits, {Prefix: "shop/sql:all:", Payback: payback}})
		require.Len(t, all, 1)
		return all[0].Verdict
	}
	require.Regexp(t, "pays: the program is faster.* saved 800 and added 0.$", verdict(2e6))
	require.Regexp(t, "does not pay: the program is slower.*`update a`.*Eventual.*old rows", verdict(35e5))
	require.NotContains(t, sumConnectors([]api.Kind{hits})[0].Verdict, "pays", "the report of the waits has not arrived")
}
