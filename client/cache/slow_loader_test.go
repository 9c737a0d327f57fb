package cache_test

import (
	"context"
	"os"
	"regexp"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/client/clienttest"
	"github.com/leasecache/leasecache/client/internal/scope"
	"github.com/leasecache/leasecache/internal/test/bubble"
)

const reportTime, crowdsPatience = 3 * time.Second, 2 * time.Second

// slowReport returns its tenant's name.
func slowReport(ctx context.Context, _ int64) (string, error) {
	select {
	case <-time.After(reportTime):
		return cache.TenantOf(ctx), nil
	case <-ctx.Done():
		return "", ctx.Err()
	}
}

type impatience func(context.Context) (context.Context, context.CancelFunc)

func withDeadline(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, crowdsPatience)
}

// cancelledLater is the context of a request of net/http whose caller leaves.
func cancelledLater(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	time.AfterFunc(crowdsPatience, cancel)
	return ctx, cancel
}

// impatientCrowd begins 20 reads a second, and returns how many have succeeded.
func impatientCrowd(t *testing.T, callers int, limit impatience, read func(context.Context) (string, error)) int {
	var all sync.WaitGroup
	var served atomic.Int64
	for range callers {
		all.Go(func() {
			ctx, cancel := limit(t.Context())
			defer cancel()
			if _, err := read(ctx); err == nil {
				served.Add(1)
			}
		})
		time.Sleep(50 * time.Millisecond)
	}
	all.Wait()
	return int(served.Load())
}

// 1: a load takes 3 s, and a job waits for a minute. 2: one of a crowd gets the lease, and leaves after 2 s. 3: the job must get
// the next lease, or the one after the first loader that it has outwaited.
func TestSchedule_A26_ATenantsLeaseGoesToTheReaderThatStays(t *testing.T) {
	for name, limit := range map[string]impatience{"deadlines": withDeadline, "cancellations": cancelledLater} {
		t.Run(name, func(t *testing.T) {
			for range 5 { // without the rule, the job gets one lease in forty
				bubble.Test(t, func(t *testing.T) {
					reports := cache.New(clienttest.Start(t).Client(client.Options{}), "report", slowReport).Tenant("acme")
					var job sync.WaitGroup
					job.Go(func() {
						time.Sleep(time.Second)
						ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
						defer cancel()
						report, err := reports.Get(ctx, 1)
						assert.NoError(t, err)
						assert.Equal(t, "acme", report)
					})
					served := impatientCrowd(t, 200, limit, func(ctx context.Context) (string, error) { return reports.Get(ctx, 1) })
					job.Wait()
					require.GreaterOrEqual(t, served, 95, "the key is filled after at most 7 s, for the callers from 5 s on")
				})
			}
		})
	}
}

// 1: R1 and R2 wait for another client's lease. 2: R2, which would be the heir, is cancelled just as the lease comes. 3: R1 must
// not wait for R2.
func TestSchedule_A26_AnHeirThatLeavesDelaysNobody(t *testing.T) {
	for range 50 {
		bubble.Test(t, func(t *testing.T) {
			server := clienttest.Start(t)
			c, holder := server.Client(client.Options{}), server.Client(client.Options{})
			values := cache.New(c, "value", constant("v")).Tenant("acme")
			held, err := holder.GetWithLease(t.Context(), values.Key(1), client.LeaseOptions{})
			require.NoError(t, err)
			began := time.Now()
			var readers sync.WaitGroup
			readers.Go(func() { assert.Equal(t, "v", get(t, values, 1)) })
			leaving, leave := context.WithCancel(t.Context())
			readers.Go(func() { _, _ = values.Get(leaving, 1) })
			time.Sleep(time.Second)
			require.NoError(t, holder.GiveBack(t.Context(), held.Lease))
			leave()
			readers.Wait()
			require.Less(t, time.Since(began), 2*time.Second)
		})
	}
}

// sluggish is a context on a busy machine: it is slow to tell why it has ended, and its deadline passes long before its
// timer fires.
type sluggish struct {
	context.Context
	cancel  context.CancelFunc
	expired atomic.Bool
}

func (c *sluggish) Err() error {
	err := c.Context.Err()
	if err != nil {
		time.Sleep(100 * time.Millisecond)
	}
	return err
}

func (c *sluggish) Deadline() (time.Time, bool) { return time.Now(), c.expired.Load() }

// 1: a job shares the load of R1, and R2 comes later. 2: R1 quits, and its lease is released. 3: the next lease comes before
// the job has learnt of that. 4: the job must get it, and not R2.
func TestSchedule_A26_ALeaseThatOvertakesTheEndOfALoadGoesToTheHeir(t *testing.T) {
	for name, quit := range map[string]func(load context.Context, caller *sluggish) error{
		"the client abandons the loader": func(load context.Context, caller *sluggish) error {
			caller.cancel()
			time.Sleep(time.Second)
			return load.Err()
		},
		"the loader returns": func(load context.Context, caller *sluggish) error {
			caller.expired.Store(true)
			scope.Of(load).CleanUp(func() { time.Sleep(100 * time.Millisecond) })
			return context.DeadlineExceeded
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				type caller struct{}
				first := new(sluggish)
				first.Context, first.cancel = context.WithCancel(context.WithValue(t.Context(), caller{}, "R1"))
				server := clienttest.Start(t)
				c, holder := server.Client(client.Options{}), server.Client(client.Options{})
				loaders := cache.New(c, "loader", func(ctx context.Context, _ int64) (string, error) {
					time.Sleep(time.Second)
					if ctx.Value(caller{}) == "R1" {
						return "", quit(ctx, first)
					}
					return ctx.Value(caller{}).(string), nil
				}).Tenant("acme")
				held, err := holder.GetWithLease(t.Context(), loaders.Key(1), client.LeaseOptions{})
				require.NoError(t, err)

				var readers sync.WaitGroup
				readers.Go(func() {
					ctx, cancel := context.WithTimeout(context.WithValue(t.Context(), caller{}, "job"), time.Minute)
					defer cancel()
					_, err := loaders.Get(ctx, 1)
					assert.NoError(t, err)
				})
				time.Sleep(100 * time.Millisecond)
				readers.Go(func() {
					_, err := loaders.Get(first, 1)
					assert.Error(t, err)
				})
				time.Sleep(100 * time.Millisecond)
				require.NoError(t, holder.GiveBack(t.Context(), held.Lease))
				time.Sleep(100 * time.Millisecond)
				loader, err := loaders.Get(context.WithValue(t.Context(), caller{}, "R2"), 1)
				readers.Wait()
				require.NoError(t, err)
				require.Equal(t, "job", loader)
				require.EqualValues(t, 2, c.Stats().Loads)
				require.EqualValues(t, 1, c.Stats().Fills)
			})
		})
	}
}

func getPatiently[V any](ctx context.Context, values *cache.Cache[int64, V], id int64) (none V, _ error) {
	var value V
	done := make(chan error, 1)
	go func() {
		own, cancel := context.WithTimeout(context.Background(), 30*time.Second)
		defer cancel()
		var err error
		value, err = values.Get(own, id)
		done <- err
	}()
	select {
	case err := <-done:
		return value, err
	case <-ctx.Done():
		return none, ctx.Err()
	}
}

func TestTheManualsWayWithASlowLoader(t *testing.T) {
	function := regexp.MustCompile(`(?ms)^func getPatiently.*?^}$`)
	page, err := os.ReadFile("../../docs/client/README.md")
	require.NoError(t, err)
	tested, err := os.ReadFile("slow_loader_test.go")
	require.NoError(t, err)
	require.Equal(t, function.FindString(string(tested)), function.FindString(string(page)))

	for _, tenant := range []string{"", "acme"} {
		bubble.Test(t, func(t *testing.T) {
			c := clienttest.Start(t).Client(client.Options{})
			reports := cache.New(c, "report", slowReport)
			if tenant != "" {
				reports = reports.Tenant(tenant)
			}
			require.Zero(t, impatientCrowd(t, 300, withDeadline, func(ctx context.Context) (string, error) { return reports.Get(ctx, 1) }))
			before := c.Stats().Loads
			served := impatientCrowd(t, 300, withDeadline, func(ctx context.Context) (string, error) { return getPatiently(ctx, reports, 2) })
			require.GreaterOrEqual(t, served, 279, "all but those of the first second")
			require.Equal(t, before+1, c.Stats().Loads)
			require.Equal(t, tenant, get(t, reports, 2))
		})
	}
}
