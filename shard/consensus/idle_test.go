package consensus

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/bubble"
	"github.com/leasecache/leasecache/internal/tick"
	"github.com/leasecache/leasecache/shard/control"
)

// An idle cluster writes one entry for all renewals. Followers get few messages, and still learn of each commit soon.
func TestIdleCluster(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newObserver(t)
		leader, followers := leaderOf(t, o.three())
		var every time.Duration
		leader.View(func(st *control.State) { every = st.Settings.RenewEvery() })
		time.Sleep(4*every + tick.Next(every) + 101*time.Millisecond)
		const periods, heartbeatEvery = 10, 200 * time.Millisecond
		first, contacts := leader.raft.LastIndex(), make(map[time.Time]bool)
		for range periods {
			require.Equal(t, leader.raft.LastIndex(), followers[0].raft.CommitIndex())
			for end := time.Now().Add(every); time.Now().Before(end); time.Sleep(min(5*time.Millisecond, time.Until(end))) {
				contacts[followers[0].raft.LastContact()] = true
			}
		}
		require.EqualValues(t, periods, leader.raft.LastIndex()-first)
		require.LessOrEqual(t, len(contacts), periods*int(2+every/heartbeatEvery)+1)
	})
}
