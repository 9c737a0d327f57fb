package server

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/server/admin/api"
)

func (s *Server) proveFor(t testing.TB, bound time.Duration) {
	proof := api.Proof{Stamps: []api.Stamp{s.proofs.State().Now}, Heartbeat: "NAME.NONCE", BoundMS: bound.Milliseconds()}
	_, err := s.proofs.Prove(&api.ProofRequest{Proof: proof})
	require.NoError(t, err)
}

func TestNoCommandSeesAFollowedKeyWithoutAProof(t *testing.T) {
	s := start(t, nil)
	s.proofs.Install(1, `[{"prefixes":["f:"]}]`)
	p := dial(t, s)
	for command, want := range map[string]string{
		"get f:1": "END", "gets f:1": "END", "gat 0 f:1": "END", "mg f:1 v": "EN", "mg f:1 v N30": "EN", "incr f:1 1": "NOT_FOUND", "ma f:1 v": "NF",
		"lg f:1 v": "QU e1000", "lg f:1 v S D w100": "QU e1000", "set f:1 0 0 1\n8": "NOT_STORED", "ls f:2 1 LEASE\n8": "NS rq",
		"get f:1 other f:1": "VALUE other 0 1\n9\nEND", "lease-get f:1 f:1": "LVALUE f:1 1 0 0\n\nLVALUE f:1 1 0 0\n\nEND",
	} {
		s.proveFor(t, time.Hour)
		require.Equal(t, "STORED\nSTORED\n", p.exchange("set f:1 0 0 1\n7\nset other 0 0 1\n9\n"))
		command = strings.Replace(command, "LEASE", "L"+p.lease("f:2"), 1)
		s.AdvanceClock(time.Hour)
		require.Equal(t, want+"\n", p.exchange(command+"\n"), command)
	}
}
