package transport

import (
	"io"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// 1 A client has connected, and is not accepted yet. 2 Drain closes the connections that it knows.
// 3 If the client were accepted now, Drain would wait for it for ever.
func TestDrainAdmitsNoMoreConnections(t *testing.T) {
	onBothTransports(t, Admission{}, false, func(t *testing.T, s *realServer) {
		s.Drain(t.Context())
		late := dial(t, s)
		require.NoError(t, late.nc.SetReadDeadline(time.Now().Add(20*time.Second)))
		_, err := late.r.ReadByte()
		require.ErrorIs(t, err, io.EOF)
		require.Zero(t, s.Counters.Accepted.Load())
	})
}
