package admin

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/server"
	"github.com/leasecache/leasecache/server/admin/api"
)

func TestSignalsAndTheirMetrics(t *testing.T) {
	n := start(t)
	lease := token(t, n.do("lg secret e60000\n"))
	n.srv.AdvanceClock(20 * time.Second)
	n.do(fmt.Sprintf("ls secret 1 L%d\nx\n", lease))
	n.do("mg secret\n")
	n.do("ld secret S100\n")
	n.do("lg secret S\n")
	hot := get[api.HotKeys](n, api.PathHotKeys).Keys
	require.Equal(t, "secret", hot[0].Key)
	require.InEpsilon(t, hot[0].PerSecond/2, hot[0].WritesPerSecond, 0.01)
	var text string
	n.call("GET", "/metrics", "", &text)
	require.NotContains(t, text, "secret")
	for _, want := range []string{
		`hot_key_share_ratio{rank="1"} 1`, `hot_key_share_ratio{rank="2"} 0`, `oldest_doubt_age_seconds 0`,
		`reads_total{result="hit"} 1`, `reads_total{result="miss"} 1`, `reads_total{result="stale"} 1`,
		`load_duration_seconds_bucket{le="10"} 0`, `load_duration_seconds_count 1`,
		`command_duration_seconds_count{verb="lg"} 2`, `invalidation_duration_seconds_count 1`,
	} {
		require.Contains(t, text, "\nleasecache_"+want+"\n")
	}

	intent := token(t, n.do("lw k F e60000\n"))
	n.srv.AdvanceClock(10 * time.Minute)
	require.InDelta(t, 9*60_000, get[api.Signals](n, api.PathSignals).OldestDoubtMS, 30_000)
	for _, read := range []string{"lg k v\n", "get k\n", "mg k v\n"} {
		require.Equal(t, 200, n.call("GET", api.PathKey+"?key=k", "", &text), "an operator is no reader")
		require.Zero(t, get[api.Signals](n, api.PathSignals).CostlyDoubtMS, "before %s", read)
		n.do(read)
		require.Greater(t, get[api.Signals](n, api.PathSignals).CostlyDoubtMS, int64(8*60_000), read)
		n.srv.AdvanceClock(6 * time.Minute)
	}
	n.do(fmt.Sprintf("lc k L%d\n", intent))
	require.Zero(t, get[api.Signals](n, api.PathSignals).OldestDoubtMS)
}

// To mg, a key that is being loaded looks like an empty value. memcached's stats count that as a hit.
func TestHitRateOfMetaClients(t *testing.T) {
	n := start(t)
	for _, request := range []string{
		"mg k N30\n", "mg k N30 T30\n", "mg k\n", "mg absent\n", "ms k 1\nx\n", "mg k\n", "mg k T30\n", "md k I\n", "mg k\n",
	} {
		n.do(request)
	}
	want := api.Reads{Hits: 2, Misses: 4, Stale: 1}
	require.Equal(t, want, get[api.Signals](n, api.PathSignals).Reads)
	require.Equal(t, want, get[api.Status](n, api.PathStatus).Reads)
}

func kindsOf(events api.Events) string {
	var kinds []string
	for _, e := range events.Events {
		kinds = append(kinds, e.Kind)
	}
	return strings.Join(kinds, " ")
}

func TestEventsOfAKey(t *testing.T) {
	n := start(t)
	n.do("ld k\n")
	cursor := api.CursorNow
	expect := func(kinds string) []api.Event {
		t.Helper()
		got := get[api.Events](n, api.PathEvents+"?key=k&tag=other&cursor="+url.QueryEscape(cursor))
		require.Equal(t, kinds, kindsOf(got))
		require.False(t, got.Truncated)
		cursor = got.Cursor
		return got.Events
	}
	pair := func(first, second string) { n.do(fmt.Sprintf(second, token(t, n.do(first)))) }
	expect("")

	lease := token(t, n.do("lg k\n"))
	n.call("POST", api.PathInvalidate, `{"keys":["k","k2"]}`, new(string))
	n.do(fmt.Sprintf("ls k 1 L%d\nx\n", lease))
	race := expect("granted invalidated voided rejected")
	require.Equal(t, []any{lease, "admin"}, []any{race[2].Token, race[2].Via})
	require.Equal(t, []any{"invalidated", n.client.LocalAddr().String()}, []any{race[3].Reason, race[3].Client})
	require.WithinDuration(t, time.Now(), race[0].Time, time.Minute)

	pair("lg k\n", "ls k 1 L%d Gown\nx\n")
	n.do("lg k\n")
	expect("granted filled")
	for _, request := range []string{"lt other\n", "lt own\n", "flush_all\n", "ms k 1\nx\n", "md k I\n", "set k 0 0 1\nx\n", "delete k\n"} {
		n.do(request)
	}
	expect("tag_invalidated flushed stored invalidated stored deleted")
	pair("lg k\n", "la k L%d\n")
	pair("lw k F\n", "lc k L%d\n")
	pair("lw k F\n", "la k L%d\n")
	expect("granted released intent committed intent aborted")
	n.do("lw k F\n")
	n.srv.AdvanceClock(time.Minute)
	pair("lg k D\n", "ls k 1 L%d D\nx\n")
	require.Empty(t, expect("intent doubt granted fenced filled")[1].Client)

	newest := get[api.Events](n, api.PathEvents+"?prefix=k&limit=2")
	require.Equal(t, "fenced filled", kindsOf(newest))
	require.True(t, newest.Truncated)
	require.Equal(t, "invalidated flushed", kindsOf(get[api.Events](n, api.PathEvents+"?prefix=k2")))
}

// JSON takes six bytes for each "<".
func TestLongKeysFitIntoTheReplyOfANode(t *testing.T) {
	n := start(t)
	var sets strings.Builder
	for i := range 2 * server.KeysPerNode {
		fmt.Fprintf(&sets, "set %s%04d 0 1000000 1 noreply\nx\n", strings.Repeat("<", maxKey-4), i)
	}
	n.do(sets.String() + "mn\n")
	require.Len(t, get[api.Keys](n, api.PathKeys+"?limit=100000").Keys, server.KeysPerNode)
	events := get[api.Events](n, api.PathEvents+"?limit=5000")
	require.Empty(t, events.Missing)
	require.True(t, events.Truncated)
}

func TestKeysHaveNoSilentGap(t *testing.T) {
	t.Parallel()
	n := start(t)
	n.srv.Host().Close(3)
	var e api.Error
	require.Equal(t, http.StatusServiceUnavailable, n.call("GET", api.PathKeys, "", &e))
	require.Contains(t, e.Error, "shard 3")
	require.Empty(t, get[api.Keys](n, api.PathKeys+"?cursor=400000000").Cursor, "the rest does not need it")
}

func TestBadParametersOfKeysAndEvents(t *testing.T) {
	n := start(t)
	for _, target := range []string{
		"keys?cursor=x", "keys?cursor=800000000", "keys?limit=0", "keys?key=a", "keys?prefix=" + strings.Repeat("k", 251),
		"events?cursor=x", "events?key=", "events?key=a&prefix=b", "events?limit=5001", "hotkeys?limit=101",
	} {
		require.Equal(t, http.StatusBadRequest, n.call("GET", "/api/v1/"+target, "", new(api.Error)), target)
	}
}

func TestNodesOnlyGetAndDoNotPassOn(t *testing.T) {
	n := start(t)
	require.ErrorContains(t, n.admin.askNodes(t.Context(), api.PathFlush, nil)[0].Err, "not found")
	asked := context.WithValue(t.Context(), askedByNode{}, true)
	require.ErrorContains(t, n.admin.askNodes(asked, api.PathSignals, nil)[0].Err, "cannot forward another node's request")
}

func TestHotKeysAreSummed(t *testing.T) {
	moved, other := api.Name{Key: "moved"}, api.Name{Key: "other"}
	sum := sumHotKeys([]api.HotKeys{
		{PerSecond: 70, Keys: []api.HotKey{{Name: other, Node: "n1", PerSecond: 40}, {Name: moved, Node: "n1", PerSecond: 20}}},
		{PerSecond: 30, Keys: []api.HotKey{{Name: moved, Node: "n2", PerSecond: 30}}},
	}, 1)
	require.Equal(t, []api.HotKey{{Name: moved, Node: "n2", PerSecond: 50, Share: 0.5}}, sum.Keys)
}
