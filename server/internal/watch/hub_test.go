package watch

import (
	"bytes"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/server/owner"
	"github.com/leasecache/leasecache/server/reply"
)

// After a missed line, shorter ones are dropped as well until the report.
func TestMissedLinesAreReportedInPlace(t *testing.T) {
	h := NewHub(reply.NewBudget(1<<20, func() {}), func(Kinds) {})
	w, refusal := h.Join(Deletions)
	require.Empty(t, refusal)
	notify := func(key string) {
		h.Notify(Deletions, &protocol.WatchEvent{Kind: protocol.WatchDeletion, Key: []byte(key), Command: "ld"})
	}
	for long := strings.Repeat("#", 250); w.skipped == 0; {
		notify(long)
	}
	notify("short")
	lines, more := w.Next(nil)
	require.True(t, more)
	require.True(t, strings.HasSuffix(string(lines), "\nskipped=2\n"), "%q", lines[len(lines)-100:])
	require.NotContains(t, string(lines), "short")
	notify("next")
	w.End()
	lines, more = w.Next(nil)
	require.False(t, more)
	require.Regexp(t, `^ts=\d+\.\d+ gid=\d+ type=deleted key=next `, string(lines))
}

func TestQueueOfASlowWatcherIsBounded(t *testing.T) {
	h := NewHub(reply.NewBudget(watcherCost, func() {}), func(Kinds) {})
	w, _ := h.Join(Fetchers)
	for range 60_000 {
		h.NotifyGet(1, bytes.Repeat([]byte("#"), 240), owner.Absent, 0)
	}
	require.NotZero(t, w.skipped)
	require.LessOrEqual(t, len(w.queue), watcherRoom)
	require.LessOrEqual(t, cap(w.queue), watcherRoom*3/2)
}
