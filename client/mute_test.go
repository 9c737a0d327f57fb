package client

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/nap"
	"github.com/leasecache/leasecache/internal/test/process"
)

// readsOfOneNode starts a read every few milliseconds. It returns how many went to the database without a request.
func readsOfOneNode(t *testing.T, reply func(), done func(reads, skipped int64) bool) int64 {
	fs := newFakes(t, 3)
	c := fs.client(func(o *Options) {
		o.RequestTimeout = 10 * time.Second
		o.StallTimeout = time.Minute
		o.RequireCache = false
	})
	require.NoError(t, c.Ready(testCtx(t)))
	key := fs.key(1, 0)
	get(t, c, key)
	fs.serve(1, fs.list[1], func(query) (string, bool) {
		reply()
		return "", false
	})
	var skipped atomic.Int64
	var readers sync.WaitGroup
	defer readers.Wait()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	for reads := int64(0); !done(reads, skipped.Load()); reads++ {
		readers.Go(func() {
			if _, err := c.Peek(ctx, key); err != nil && strings.Contains(err.Error(), "reads skip it") {
				skipped.Add(1)
			}
		})
		time.Sleep(10 * time.Millisecond)
	}
	return skipped.Load()
}

func TestReadsSkipANodeThatHangs(t *testing.T) {
	process.NeedsTime(t)
	t.Parallel()
	hang := func() { <-t.Context().Done() }
	require.NotZero(t, readsOfOneNode(t, hang, func(reads, skipped int64) bool { return skipped > 0 || reads == 1000 }))
}

func TestReadsDoNotSkipABusyNode(t *testing.T) {
	process.NeedsTime(t)
	t.Parallel()
	slow := func() { _ = nap.Sleep(t.Context(), 600*time.Millisecond) } // so the queue grows far beyond the limit
	require.Zero(t, readsOfOneNode(t, slow, func(reads, _ int64) bool { return reads == 400 }))
}
