package cache_test

import (
	"context"
	"log/slog"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/client/clienttest"
	"github.com/leasecache/leasecache/internal/nap"
	"github.com/leasecache/leasecache/internal/test/bubble"
	"github.com/leasecache/leasecache/internal/test/process"
)

// overloadable is a program whose loader waits a second for a remote service.
type overloadable struct {
	*cache.Cache[int, int]
	client *client.Client
	ids    atomic.Int64
	log    process.Output
}

// replyTime is how long a read of an overloadable holds its place.
const replyTime = time.Millisecond

func newOverloadable(t *testing.T) *overloadable {
	p := new(overloadable)
	p.client = clienttest.Start(t).Client(client.Options{Logger: slog.New(slog.NewTextHandler(&p.log, nil))})
	p.client.Observe(client.Observer{Request: func(_ context.Context, e client.RequestEvent) {
		if e.Command == "lg" {
			time.Sleep(replyTime)
		}
	}})
	p.Cache = cache.New(p.client, "remote", func(ctx context.Context, id int) (int, error) { return id, nap.Sleep(ctx, time.Second) })
	return p
}

// crowd makes more misses at once than the throttle has places, and returns how many have failed.
func (p *overloadable) crowd(ctx context.Context) int {
	var failed atomic.Int64
	var all sync.WaitGroup
	for range 100 * runtime.GOMAXPROCS(0) {
		all.Go(func() {
			if _, err := p.Get(ctx, int(p.ids.Add(1))); err != nil {
				failed.Add(1)
			}
		})
	}
	all.Wait()
	return int(failed.Load())
}

func (p *overloadable) impatientCrowd(t *testing.T, patience time.Duration) (failed int) {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	return p.crowd(ctx)
}

func TestNoReadWaitsInAHealthyProgram(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		p := newOverloadable(t)
		require.NotZero(t, p.impatientCrowd(t, 0), "these reads have never begun")
		leaving, leave := context.WithCancel(t.Context())
		time.AfterFunc(time.Second/2, leave)
		require.NotZero(t, p.crowd(leaving), "these reads have passed no deadline")
		began := time.Now()
		require.Zero(t, p.crowd(t.Context()))
		require.Zero(t, p.impatientCrowd(t, time.Minute))
		require.Equal(t, 2*(time.Second+replyTime), time.Since(began))
		require.Zero(t, p.client.Stats().Throttled)
	})
}

func TestAnIdleProgramHardlyWaitsAfterTimeouts(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		p := newOverloadable(t)
		require.NotZero(t, p.impatientCrowd(t, time.Second/2))

		outer := cache.New(p.client, "outer", func(ctx context.Context, _ int) (int, error) { return p.crowd(ctx), nil }, cache.IgnoreParts())
		failed, err := outer.Get(t.Context(), 1)
		require.NoError(t, err)
		require.Zero(t, failed)
		require.Zero(t, p.client.Stats().Throttled, "a read inside a loader never waits")

		began := time.Now()
		require.Zero(t, p.crowd(t.Context()))
		require.Less(t, time.Since(began), time.Second+10*time.Millisecond)
		throttled := p.client.Stats().Throttled
		require.NotZero(t, throttled)
		require.Equal(t, 1, strings.Count(p.log.String(), "reads wait for their turn"))

		time.Sleep(time.Minute)
		require.Zero(t, p.crowd(t.Context()))
		require.Equal(t, throttled, p.client.Stats().Throttled)
	})
}

func TestATestInSynctestMayEndRightAfterAWait(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		p := newOverloadable(t)
		failed := p.impatientCrowd(t, time.Second/2)
		require.Equal(t, failed, p.impatientCrowd(t, time.Millisecond/2))
		require.NotZero(t, p.client.Stats().Throttled)
	})
}

func TestALoaderHoldsNoPlace(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		p := newOverloadable(t)
		require.NotZero(t, p.impatientCrowd(t, time.Second/2))
		var all sync.WaitGroup
		for range 100 {
			for range runtime.GOMAXPROCS(0) {
				all.Go(func() {
					_, err := p.Get(t.Context(), int(p.ids.Add(1)))
					assert.NoError(t, err)
				})
				all.Go(func() {
					_, err := p.GetMany(t.Context(), []int{int(p.ids.Add(1)), int(p.ids.Add(1))})
					assert.NoError(t, err)
				})
			}
			time.Sleep(2 * replyTime)
		}
		all.Wait()
		require.Zero(t, p.client.Stats().Throttled)
	})
}
