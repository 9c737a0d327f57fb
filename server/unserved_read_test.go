package server

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	internode "github.com/leasecache/leasecache/internal/peer"
	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/server/internal/stats"
)

func TestReadsOfALostOwnerMiss(t *testing.T) {
	eachTransport(t, 2, func(t *testing.T, loops int) {
		for _, lost := range []error{internode.ErrUnreachable, internode.ErrDeadline} {
			nodes, m := startIntercepted(t, 3, loops)
			p := dial(t, nodes[0].Server)
			named := strings.NewReplacer("own", keysOf("k", 0, 3, 1)[0], "far", keysOf("k", 1, 3, 1)[0], "lost", keysOf("k", 2, 3, 1)[0]).Replace
			storeAll(t, p, strings.Fields(named("own far lost")), func(string) string { return "v" })
			fail := func(c internode.Call) (bool, error) { return c.Node == "n3", lost }
			m.intercept.Store(&fail)
			for ask, want := range map[string]string{
				"get lost\ngets lost\n":                       "END\nEND\n",
				"get own lost far lost own\n":                 "VALUE own 0 1\nv\nVALUE far 0 1\nv\nVALUE own 0 1\nv\nEND\n",
				"mg lost v k O7\n":                            "EN klost O7\n",
				"mg own v k q\nmg lost v k q\nmg far v k q\n": "VA 1 kown\nv\nVA 1 kfar\nv\n",
			} {
				require.Equal(t, named(want), p.exchange(named(ask)), lost)
			}
			counted := nodes[0].Snapshot()
			require.EqualValues(t, 6, counted.Unavailable["owner_gone"]+counted.Unavailable["owner_silent"])
			require.Contains(t, counted.Commands, Count{"get", "unavailable", 3})
			require.Zero(t, nodes[0].stats.Of(protocol.VerbGet, stats.Miss))
			for _, ask := range []string{"delete lost", "gat 1 far lost", "mg lost T1", "mg lost N1", "mg lost R1", "lg lost", "lease-get far lost"} {
				require.Contains(t, p.exchange(named(ask)+"\n"), "SERVER_ERROR unavailable", ask)
			}
		}
	})
}

func TestBusyOwnerDoesNotBreakAMetaBatch(t *testing.T) {
	t.Parallel()
	nodes, m := startIntercepted(t, 2, 2)
	p, key := dial(t, nodes[0].Server), keysOf("k", 1, 2, 1)[0]
	busy := func(internode.Call) (bool, error) { return true, internode.ErrBusy }
	m.intercept.Store(&busy)
	require.Equal(t, "EN\nEND\n", p.exchange(fmt.Sprintf("mg %[1]s v q\nmg %[1]s v\nget %[1]s\n", key)))
}
