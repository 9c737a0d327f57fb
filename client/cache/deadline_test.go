package cache_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/client/clienttest"
	"github.com/leasecache/leasecache/internal/test/bubble"
)

// lateTimer is a context on a busy machine, whose timer fires long after its deadline.
type lateTimer struct {
	context.Context
	deadline time.Time
}

func (c lateTimer) Deadline() (time.Time, bool) { return c.deadline, true }

func withLateTimer(t *testing.T, limit time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), limit+time.Minute)
	t.Cleanup(cancel)
	return lateTimer{ctx, time.Now().Add(limit)}
}

var errRemote = errors.New("the service has failed")

// A25: 1 Ann's read begins a load, and Bob's joins it. 2 The loader passes Ann's deadline to a service, which reports it before
// her timer fires. 3 Bob, who has time left, gets that error.
func TestSchedule_A25_AnotherCallersDeadlineFailsNobody(t *testing.T) {
	for name, read := range readsOfOne {
		for _, tenant := range []string{"", "acme"} {
			t.Run(name+"/"+tenant, func(t *testing.T) {
				bubble.Test(t, func(t *testing.T) {
					server := clienttest.Start(t)
					ann := withLateTimer(t, 100*time.Millisecond)
					var loads atomic.Int64
					values := cache.New(server.Client(client.Options{MaxWait: shortWait}), "value", func(context.Context, int) (string, error) {
						if loads.Add(1) > 1 {
							return "v", nil
						}
						end, _ := ann.Deadline()
						time.Sleep(time.Until(end))
						return "", errRemote
					})
					if tenant != "" {
						values = values.Tenant(tenant)
					}
					shareLoad(t, server, values.Key(1), func() {
						_, err := read(ann, values)
						assert.Error(t, err)
					}, func() {
						got, err := read(t.Context(), values)
						assert.NoError(t, err)
						assert.Equal(t, "v", got)
					})
				})
			})
		}
	}
}

func TestAFailureBeforeTheDeadlineIsShared(t *testing.T) {
	for name, read := range readsOfOne {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				server := clienttest.Start(t)
				c := server.Client(client.Options{MaxWait: shortWait})
				values := cache.New(c, "value", afterSecond(func(context.Context, int) (string, error) { return "", errRemote }))
				fails := func() {
					_, err := read(withLateTimer(t, 2*time.Second), values)
					assert.ErrorIs(t, err, errRemote)
				}
				shareLoad(t, server, values.Key(1), fails, fails)
				require.EqualValues(t, 1, c.Stats().Loads)
			})
		})
	}
}

// On a busy machine, a read notices the timeout of its request only after its context has ended.
func TestAReadAfterItsDeadlineHasTheErrorOfItsContext(t *testing.T) {
	const busyFor = time.Second
	load := func(context.Context, int) (string, error) { return "", errRemote }
	reads := map[string]func(context.Context, *client.Client) error{
		"low-level Get": func(ctx context.Context, c *client.Client) error {
			_, err := c.Get(ctx, "k", func(context.Context, string) (client.Value, error) { return client.Value{}, errRemote })
			return err
		},
		"GetMulti": func(ctx context.Context, c *client.Client) error {
			_, err := c.GetMulti(ctx, []string{"a", "b", "c", "d", "e"}, func(context.Context, []string) (map[string]client.Value, error) {
				return nil, errRemote
			})
			return err
		},
	}
	for name, read := range readsOfOne {
		reads[name] = func(ctx context.Context, c *client.Client) error {
			_, err := read(ctx, cache.New(c, "value", load))
			return err
		}
	}
	for name, read := range reads {
		for timer, delay := range map[string]time.Duration{"fired": 0, "late": busyFor, "missing": time.Hour} {
			t.Run(name+"/"+timer, func(t *testing.T) {
				bubble.Test(t, func(t *testing.T) {
					server := clienttest.Start(t)
					c := server.Client(client.Options{})
					require.NoError(t, c.Ready(t.Context()))
					c.Observe(client.Observer{Request: func(_ context.Context, e client.RequestEvent) {
						if e.Err != nil {
							time.Sleep(busyFor)
						}
					}})
					server.SetFaults(clienttest.Faults{Delay: 3 * time.Second})
					const limit = 100 * time.Millisecond
					ctx, cancel := context.WithTimeout(t.Context(), limit+delay)
					defer cancel()
					err := read(lateTimer{ctx, time.Now().Add(limit)}, c)
					require.ErrorIs(t, err, context.DeadlineExceeded)
					require.NotErrorIs(t, err, client.ErrUnavailable)
					require.Zero(t, c.Stats().Loads)
					require.Equal(t, timer != "missing", ctx.Err() != nil, "the caller can tell that the timeout is its own")
				})
			})
		}
	}
}
