package admin

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/server"
	"github.com/leasecache/leasecache/server/admin/api"
)

func TestKeyPrefix(t *testing.T) {
	for key, want := range map[string]string{
		"product:7": "product:", "user:7:profile": "user:", "v2:product:7": "v2:product:", "banner:winter": "banner:",
		"page/de/a1": "page/de/", "user_17": "user_", "front-page": "front-page", "9f8e": "",
	} {
		require.Equal(t, want, string(keyPrefix([]byte(key))), key)
	}
}

func TestReportHasUncachedKeys(t *testing.T) {
	n := start(t)
	load := func(key string, times int, voided bool) {
		for range times {
			n.do("ld " + key + "\n")
			granted := token(t, n.do("lg "+key+"\n"))
			if voided {
				n.do("ld " + key + "\n")
			}
			n.do(fmt.Sprintf("ls %s 1 L%d\nx\n", key, granted))
		}
	}
	load("report:1", uncachedAfter, true)
	load("report:2", uncachedAfter-1, true)
	load("report:3", uncachedAfter, true)
	load("report:3", 1, false)
	load("product:1", 20, false)

	var r api.Report
	new(eventSummary).describe(n.srv.RecentEvents, nil, time.Minute, &r)
	loads := r.Loads
	require.Len(t, loads, 2)
	loads[0].TookUS, loads[1].TookUS = 0, 0
	require.Equal(t, []api.Loads{
		{Prefix: api.Name{Key: "report:"}, Granted: 15, Filled: 1, Ended: 15, Uncached: api.Uncached{
			Keys: 1, Loads: 5, Rejected: map[string]int64{"invalidated": 5}, Example: api.Name{Key: "report:1"}, VoidedBy: n.client.LocalAddr().String(),
		}},
		{Prefix: api.Name{Key: "product:"}, Granted: 20, Filled: 20, Ended: 20},
	}, loads)
}

func TestReportDoesNotWaitForASlowSummary(t *testing.T) {
	var s eventSummary
	var r api.Report
	proceed := make(chan struct{})
	slow := func(_ time.Duration, f func(server.RecentEvent)) {
		<-proceed
		f(server.RecentEvent{Kind: lease.EventFlushed})
	}
	s.describe(slow, nil, time.Millisecond, &r)
	require.Zero(t, r)
	close(proceed)
	s.describe(slow, nil, time.Minute, &r)
	require.EqualValues(t, 1, r.Flushed.Count)
}

func TestEventTallyIsBounded(t *testing.T) {
	tally := newEventTally()
	for range uncachedAfter {
		tally.add(server.RecentEvent{Kind: lease.EventGranted, Key: []byte("report:1"), Token: 7, Age: 3 * time.Second})
	}
	tally.add(server.RecentEvent{Kind: lease.EventRejected, Key: []byte("report:1"), Token: 7, Age: time.Second, Reason: lease.TagBumped})
	const scanned = 3 * maxOpenKeys
	for i := range scanned {
		tally.add(server.RecentEvent{Kind: lease.EventGranted, Key: fmt.Appendf(nil, "%d:scan", i)})
	}
	require.LessOrEqual(t, len(tally.keys), maxOpenKeys)
	require.Len(t, tally.prefixes, maxPrefixes+1)

	loads := tally.report().Loads
	require.Len(t, loads, reportedPrefixes)
	require.EqualValues(t, uncachedAfter, loads[0].Uncached.Loads)
	require.EqualValues(t, 2_000_000, loads[0].TookUS, "a rejected load counts")
	require.Equal(t, api.Loads{Granted: scanned - maxPrefixes + 1}, loads[1], "the other keys")
}
