package admin

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/server"
	"github.com/leasecache/leasecache/server/admin/api"
	"github.com/leasecache/leasecache/server/proof"
)

// The events of the connector's keys stay for some minutes after a mapping has lost its tables.
func TestTheConnectorsKeysNeedNoRule(t *testing.T) {
	tally := unfollowedTally{
		coverage: proof.Coverage{{Mapping: api.Mapping{Namespace: "shop:", Prefixes: []string{"shop:price:"}}}},
		families: make(map[family]*api.Unfollowed),
	}
	for _, key := range []string{"shop:sql:schema", "shop:sql:public.product:id=1", "shop:sqlwait:abc", "shop:price:1", "shop:prize:1"} {
		var fill server.RecentEvent
		fill.Kind = lease.EventFilled
		fill.Key = []byte(key)
		tally.add(&fill)
	}
	found := tally.report()
	require.Len(t, found, 1)
	require.Equal(t, "shop:prize:1", found[0].Example.Key)
}
