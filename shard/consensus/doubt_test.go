package consensus

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/bubble"
	"github.com/leasecache/leasecache/shard"
	"github.com/leasecache/leasecache/shard/control"
)

// Any node can put all shards in doubt, even without notes.
func TestSchedule_R13_DoubtOfAllShards(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newObserver(t)
		nodes := o.three()
		_, others := leaderOf(t, nodes)
		asked := others[0]
		var before []shard.Epoch
		asked.fsm.view(func(st *control.State) {
			for i := range st.Shards {
				require.Zero(t, st.Shards[i].DoubtBelow)
				before = append(before, st.Shards[i].Epoch)
			}
		})
		for range 2 {
			epochs, err := asked.Operator().Doubt(within10s(t))
			require.NoError(t, err)
			require.Len(t, epochs, len(before))
			asked.fsm.view(func(st *control.State) {
				for i, e := range epochs {
					require.Greater(t, e, before[i])
					require.GreaterOrEqual(t, st.Shards[i].Epoch, e)
					require.GreaterOrEqual(t, st.Shards[i].DoubtBelow, e.Base())
				}
			})
			before = epochs
		}
		o.eventually("all are served again", 20*time.Second, func() bool {
			sum, _ := o.served()
			return sum == 32
		})

		// An expired context yields no epochs.
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		epochs, err := asked.Operator().Doubt(ended)
		require.Error(t, err)
		for _, e := range epochs {
			require.Zero(t, e)
		}
	})
}
