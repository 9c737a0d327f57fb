package main

import (
	"context"
	"encoding/json"
	"io"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/process"
	"github.com/leasecache/leasecache/server/admin/api"
)

func TestBench(t *testing.T) {
	process.NeedsTime(t)
	w := emptySQLite(t)
	bench := func(want int, args ...string) string {
		t.Helper()
		code, out, errs := leasectl(t, append([]string{"--server", w.Admin, "--timeout", "1m", "bench", "--duration", "100ms", "--keys", "150"}, args...)...)
		require.Equal(t, want, code, out+errs)
		return out + errs
	}
	w.send("set product:1 0 0 1\r\n7")
	var r struct {
		Requests, Hits int
		P99            float64 `json:"p99_ms"`
	}
	require.NoError(t, json.Unmarshal([]byte(bench(0, "--prefix", "product:", "--invalidations", "0", "-o", "json")), &r))
	require.EqualValues(t, 100, r.Requests)
	require.EqualValues(t, 100, r.Hits)
	require.Positive(t, r.P99)
	require.EqualValues(t, 1, fetched[api.Status](w, api.PathStatus).Memory.Items, "it removes its keys")
	require.Equal(t, "VALUE product:1 0 1", w.send("get product:1"))

	require.Contains(t, bench(3, "--cold", "--load-time", "20ms", "--max-p99", "10ms"), "p99 is not below 10ms")
	require.Contains(t, bench(3, "--cold", "--invalidations", "0", "--addr", process.ReserveAddr(t), "--timeout", "2s"), "100 failed")
	require.Contains(t, bench(1, "--size", "1000000"), "would evict other values")
	require.Contains(t, bench(1, "--size", "2000000", "--keys", "1"), "too large")
	require.Contains(t, bench(2, "--hot", "NaN"), "--hot must be from 0 to 1")
}

// A benchmark that is killed leaves nothing for good, and one that is interrupted nothing at all.
func TestBenchKeysDoNotLast(t *testing.T) {
	w := emptySQLite(t)
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	ended := make(chan int, 1)
	go func() {
		ended <- run(ctx, []string{"--server", w.Admin, "--timeout", "1m", "bench", "--duration", "10m", "--keys", "50", "--cold"}, io.Discard, io.Discard)
	}()
	var keys []api.Key
	require.Eventually(t, func() bool { keys = fetched[api.Keys](w, api.PathKeys).Keys; return len(keys) > 0 }, time.Minute, 10*time.Millisecond)
	require.Regexp(t, `^leasectl-bench:[0-9a-f]{12}:\d+$`, keys[0].Key)
	require.InEpsilon(t, (15 * time.Minute).Milliseconds(), keys[0].TTLMS, 0.1)
	interrupt()
	require.Equal(t, 1, <-ended)
	require.Zero(t, fetched[api.Status](w, api.PathStatus).Memory.Items)
}
