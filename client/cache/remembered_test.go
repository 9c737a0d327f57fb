package cache_test

import (
	"context"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/client/clienttest"
	"github.com/leasecache/leasecache/internal/test/bubble"
)

// inEachWay runs a test for each invalidation of a typed cache. It is that of one tenant, whose keys need the second prefix of a flush.
func inEachWay(t *testing.T, test func(t *testing.T, s *service, invalidate func(context.Context) error)) {
	for name, invalidate := range map[string]func(*cache.Cache[int, int64], context.Context) error{
		"Invalidate":    func(c *cache.Cache[int, int64], ctx context.Context) error { return c.Invalidate(ctx, 1) },
		"InvalidateTag": func(c *cache.Cache[int, int64], ctx context.Context) error { return c.InvalidateTag(ctx, "all") },
		"Flush":         (*cache.Cache[int, int64]).Flush,
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				s := newService(t)
				s.ours, s.theirs = s.ours.Tenant("acme"), s.theirs.Tenant("acme")
				require.Zero(t, get(t, s.theirs, 1))
				test(t, s, func(ctx context.Context) error { return invalidate(s.ours, ctx) })
			})
		})
	}
}

// 1: W commits v1. 2: its visitor leaves, and its invalidation fails. 3: R must soon get v1.
func TestSchedule_U23_AnInvalidationOutlivesItsContext(t *testing.T) {
	inEachWay(t, func(t *testing.T, s *service, invalidate func(context.Context) error) {
		// The client sends a request even if its context has ended. Without a delay, the reply could arrive
		// before the client looks at the context, and the call would succeed.
		s.server.SetFaults(clienttest.Faults{Delay: time.Millisecond})
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		s.committed.Add(1)
		require.ErrorIs(t, invalidate(ended), context.Canceled)
		time.Sleep(100 * time.Millisecond)
		require.EqualValues(t, 1, get(t, s.theirs, 1))

		s.committed.Add(1)
		require.Error(t, invalidate(ended))
		require.NoError(t, s.client.Close())
		require.EqualValues(t, 2, get(t, s.theirs, 1))
	})
}

func TestSchedule_U23_AnInvalidationOutlivesAnOutage(t *testing.T) {
	inEachWay(t, func(t *testing.T, s *service, invalidate func(context.Context) error) {
		s.committed.Add(1)
		s.server.SetFaults(clienttest.Faults{Away: true})
		require.ErrorIs(t, invalidate(t.Context()), client.ErrUnavailable)
		time.Sleep(time.Minute)
		s.server.SetFaults(clienttest.Faults{})
		time.Sleep(10 * time.Second)
		require.EqualValues(t, 1, get(t, s.theirs, 1))
		require.NoError(t, s.client.Close())
	})
}

func TestCloseReportsTheInvalidationsThatAreLeft(t *testing.T) {
	inEachWay(t, func(t *testing.T, s *service, invalidate func(context.Context) error) {
		s.server.SetFaults(clienttest.Faults{Away: true})
		require.Error(t, invalidate(t.Context()))
		began := time.Now()
		require.ErrorIs(t, s.client.Close(), client.ErrUnavailable)
		require.LessOrEqual(t, time.Since(began), time.Second)
	})
}

func TestSchedule_U19_TheRepetitionOutlivesAnOutage(t *testing.T) {
	inEachWay(t, func(t *testing.T, s *service, invalidate func(context.Context) error) {
		require.NoError(t, s.increment(t.Context(), func(ctx context.Context) error {
			for i := range 40 { // more than one batch
				assert.NoError(t, s.ours.InvalidateTag(ctx, strconv.Itoa(i)))
			}
			assert.NoError(t, invalidate(ctx))
			assert.Zero(t, get(t, s.theirs, 1))
			s.server.SetFaults(clienttest.Faults{Away: true})
			return nil
		}))
		s.server.SetFaults(clienttest.Faults{})
		time.Sleep(10 * time.Second)
		require.EqualValues(t, 1, get(t, s.theirs, 1))
	})
}

func TestCloseDuringAWriteFunction(t *testing.T) {
	inEachWay(t, func(t *testing.T, s *service, invalidate func(context.Context) error) {
		closeDuring := func(rest time.Duration) (err error) {
			closed := make(chan error)
			require.NoError(t, s.increment(t.Context(), func(ctx context.Context) error {
				assert.NoError(t, invalidate(ctx))
				get(t, s.theirs, 1)
				go func() { closed <- s.client.Close() }()
				time.Sleep(rest)
				return nil
			}))
			return <-closed
		}
		require.NoError(t, closeDuring(100*time.Millisecond))
		require.EqualValues(t, 1, get(t, s.theirs, 1))

		s.client = s.server.Client(client.Options{})
		s.ours = cache.New(s.client, "number", s.find)
		require.ErrorContains(t, closeDuring(2*time.Second), "write functions")
	})
}
