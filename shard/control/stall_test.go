package control

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/shard"
)

func TestFrequentStallsDoNotKeepADeadSession(t *testing.T) {
	const second = Mono(time.Second)
	g := Grantor{renewals: map[shard.Session]seenRenewal{1: {}, 2: {}}}
	g.Stalled(2*second, time.Second)
	g.renewals[2] = seenRenewal{1, 3 * second}
	g.Stalled(6*second, time.Second)
	require.Equal(t, 3*second, g.renewals[1].at, "the time between the stalls counts")
	require.Equal(t, 6*second, g.renewals[2].at)
}
