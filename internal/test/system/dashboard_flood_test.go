//go:build !race

// The finding about evictions needs hundreds of them a second. With the race detector, a busy machine
// stores too slowly for that.

package system

import (
	"crypto/tls"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/certs"
	"github.com/leasecache/leasecache/internal/test/process"
	"github.com/leasecache/leasecache/server/admin/api"
)

func TestOverviewNamesTheClientsAtFault(t *testing.T) {
	process.NeedsTime(t)
	t.Parallel()
	ca := process.NewCA(t)
	p := process.Start(t, process.Options{TLS: ca, Flags: []string{"--memory", "32MiB"}})
	nc, err := tls.Dial("tcp", p.Listen, ca.Config(ca.Issue(certs.RoleClient, "reports", 72*time.Hour)))
	require.NoError(t, err)
	defer nc.Close()
	var flood strings.Builder
	for i := range 100_000 {
		fmt.Fprintf(&flood, "ms %s%d 300 q\r\n%300d\r\n", []string{"shop:", "report:"}[min(i%5, 1)], i, i)
	}
	require.Equal(t, []string{"MN"}, send(t, nc, flood.String()+"mn\r\n", 1))

	reply, err := p.HTTP().Get(p.URL(api.PathOverview))
	require.NoError(t, err)
	defer reply.Body.Close()
	var o api.Overview
	require.NoError(t, json.NewDecoder(reply.Body).Decode(&o))
	require.Len(t, o.Prefixes, 2)
	require.InDelta(t, 0.8, o.Prefixes[0].Share, 0.03)
	require.InEpsilon(t, 311*o.Nodes[0].Report.Status.Memory.Items, o.Prefixes[0].Bytes+o.Prefixes[1].Bytes, 0.05)
	for _, want := range []string{"Keys that begin with report: displace", "The client certificate of the user reports expires in"} {
		require.Contains(t, fmt.Sprint(o.Findings), want)
	}
}
