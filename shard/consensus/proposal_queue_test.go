package consensus

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/bubble"
	"github.com/leasecache/leasecache/shard"
	"github.com/leasecache/leasecache/shard/control"
)

func TestQueueKeepsOneCopyAndRoomForRenewals(t *testing.T) {
	var q proposalQueue
	flood := func() {
		for round := range uint64(5) {
			q.add(control.Register{Node: "n1", Birth: "b", Life: 1, Count: 1 + round})
			for id := range shard.ID(maxProposed) {
				q.add(control.Cancel{Shard: id, Transfer: 1, Epoch: 1, From: 1})
			}
			q.add(control.Renew{Renewals: []control.Renewal{{Session: 7, Seq: 5 - round}}})
		}
	}
	flood()
	renewals, first := q.take(3, 0)
	require.Equal(t, []control.Renewal{{Session: 7, Seq: 5}}, renewals, "they do not wait behind requests")
	require.Len(t, first, maxProposed)

	flood()
	renewals, requests := q.take(1, 0)
	require.Len(t, renewals, 1)
	require.Empty(t, requests)
	for _, r := range first {
		require.True(t, q.done(r))
	}
	_, requests = q.take(1, 0)
	require.Len(t, requests, 1)

	q.add(first[0].entry)
	_, requests = q.take(1, 0)
	require.Equal(t, first[:1], requests, "a request that has failed can be repeated")
}

func TestRepeatsBackOff(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var r repeats
		sent, e := 0, control.DrainSession{Session: 1}
		for range 100 {
			time.Sleep(idleEvery)
			if r.due(e, "n1", 1) {
				sent++
			}
		}
		require.Equal(t, 18, sent)
		require.True(t, r.due(e, "n2", 2))
	})
}
