package loglimit

import (
	"log/slog"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const dropped = "dropped"

// result returns the attribute that a handler receives, "" if there is none, or dropped.
func result(omitted slog.Attr, ok bool) string {
	if !ok {
		return dropped
	}
	var r slog.Record
	r.Add(omitted)
	text := ""
	r.Attrs(func(a slog.Attr) bool { text += a.String(); return true })
	return text
}

func second(n int64) time.Time { return time.Unix(n, 0) }

func TestLimiterAllowsOneLineAMinute(t *testing.T) {
	var l Limiter
	require.Empty(t, result(l.Allow(second(0))))
	require.Equal(t, dropped, result(l.Allow(second(0))))
	require.Equal(t, dropped, result(l.Allow(second(59))))
	require.Equal(t, "not_logged=2", result(l.Allow(second(60))))
	require.Empty(t, result(l.Allow(second(200))))
}

func TestKeyedCountsEachTextOfEachSource(t *testing.T) {
	k := NewKeyed(10, 10)
	require.Empty(t, result(k.Allow("a", "x", second(0))))
	require.Equal(t, dropped, result(k.Allow("a", "x", second(1))))
	require.Empty(t, result(k.Allow("a", "y", second(1))))
	require.Empty(t, result(k.Allow("b", "x", second(1))))
	require.Equal(t, dropped, result(k.Allow("a", "x", second(59))))
	require.Empty(t, result(k.Allow("c", "x", second(60))))
	require.Equal(t, "not_logged=2", result(k.Allow("a", "x", second(60))))
	require.Equal(t, dropped, result(k.Allow("a", "x", second(61))))
	require.Empty(t, result(k.Allow("a", "y", second(61))))
}

func TestKeyedLimitsASource(t *testing.T) {
	k := NewKeyed(10, 2)
	require.Empty(t, result(k.Allow("a", "old", second(0))))
	require.Empty(t, result(k.Allow("a", "x", second(60))))
	require.Empty(t, result(k.Allow("a", "y", second(60))))
	require.Equal(t, dropped, result(k.Allow("a", "z", second(60))))
	require.Equal(t, dropped, result(k.Allow("a", "old", second(60))), "the limit also applies to a stored text")
	require.Equal(t, "not_logged=1", result(k.Allow("b", "x", second(60))), "one source does not hide another")
	require.Equal(t, "not_logged=1", result(k.Allow("a", "old", second(120))))
}

func TestKeyedBoundsItsMemoryAndLosesNoCount(t *testing.T) {
	const maxLines = 4
	k := NewKeyed(maxLines, 1)
	for minute := range int64(3) {
		var logged []string
		for i := range 100 {
			source := strconv.Itoa(100*int(minute) + i/2) // each source sends its line twice
			if r := result(k.Allow(source, "x", second(60*minute))); r != dropped {
				logged = append(logged, r)
			}
		}
		want := make([]string, maxLines)
		if minute > 0 {
			want = []string{"not_logged=93", "not_logged=1", "not_logged=1", "not_logged=1"}
		}
		require.Equal(t, want, logged)
		require.Len(t, k.lines, maxLines)
	}
}

func TestConcurrentCallersLogOneLine(t *testing.T) {
	k := NewKeyed(1, 1)
	keyed := func(now time.Time) (slog.Attr, bool) { return k.Allow("a", "x", now) }
	for _, allow := range []func(time.Time) (slog.Attr, bool){new(Limiter).Allow, keyed} {
		var logged atomic.Int32
		var wg sync.WaitGroup
		for range 50 {
			wg.Go(func() {
				if _, ok := allow(second(0)); ok {
					logged.Add(1)
				}
			})
		}
		wg.Wait()
		require.EqualValues(t, 1, logged.Load())
		require.Equal(t, "not_logged=49", result(allow(second(60))))
	}
}
