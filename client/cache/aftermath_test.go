package cache_test

import (
	"context"
	"errors"
	"runtime/pprof"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/client/clienttest"
	"github.com/leasecache/leasecache/client/internal/scope"
	stores "github.com/leasecache/leasecache/client/store"
	"github.com/leasecache/leasecache/internal/test/bubble"
)

// service keeps its transaction in the context. Its database has one number, which begins at 0.
type service struct {
	server    *clienttest.Cache
	client    *client.Client
	committed atomic.Int64
	// Both find the transaction in their context. theirs belongs to another instance.
	ours, theirs *cache.Cache[int, int64]
}

type transactionKey struct{}

// holderKey is for a manager that puts its transaction into an object of the request. The client cannot see a loader take that.
type holderKey struct{}

func withHolder(ctx context.Context) context.Context {
	return context.WithValue(ctx, holderKey{}, new(atomic.Int64))
}

var errRefused = errors.New("the order is refused")

func newService(t *testing.T, options ...cache.Option) *service {
	s := &service{server: clienttest.Start(t)}
	s.client = s.server.Client(client.Options{Strict: true})
	tags := func(int, int64) []string { return []string{"all"} }
	s.ours = cache.New(s.client, "number", s.find, options...).Tagged(tags)
	s.theirs = cache.New(s.server.Client(client.Options{}), "number", s.find, options...).Tagged(tags)
	return s
}

func (s *service) find(ctx context.Context, _ int) (int64, error) {
	if written, ok := ctx.Value(transactionKey{}).(int64); ok {
		return written, nil
	}
	if holder, ok := ctx.Value(holderKey{}).(*atomic.Int64); ok && holder.Load() != 0 {
		return holder.Load(), nil
	}
	return s.committed.Load(), nil
}

// increment is a transaction that raises the number, and then calls fn.
func (s *service) increment(ctx context.Context, fn func(context.Context) error, options ...client.UpdateOption) error {
	return s.client.Update(ctx, nil, func(ctx context.Context, in client.Intents) error {
		in.AcceptAnnounced()
		inner := context.WithValue(ctx, transactionKey{}, s.committed.Load()+1)
		if holder, ok := ctx.Value(holderKey{}).(*atomic.Int64); ok {
			holder.Store(s.committed.Load() + 1)
			defer holder.Store(0)
			inner = ctx
		}
		if err := fn(inner); err != nil {
			return client.RolledBack(err)
		}
		if _, err := in.OpenAnnounced(ctx); err != nil {
			return err
		}
		s.committed.Add(1)
		return nil
	}, append(options, client.MayAnnounce())...)
}

func writeNothing(context.Context, client.Intents) error { return nil }

// 1: W writes v1, and invalidates. 2: R fills v0. 3: W commits. 4: R must get v1.
func TestSchedule_U19_AnEarlyInvalidationIsRepeated(t *testing.T) {
	type numbers = *cache.Cache[int, int64]
	for name, invalidate := range map[string]func(context.Context, numbers) error{
		"Invalidate":    func(ctx context.Context, c numbers) error { return c.Invalidate(ctx, 1) },
		"InvalidateTag": func(ctx context.Context, c numbers) error { return c.InvalidateTag(ctx, "all") },
		"Flush":         func(ctx context.Context, c numbers) error { return c.Flush(ctx) },
		"Update":        func(ctx context.Context, c numbers) error { return c.Update(ctx, 1, writeNothing) },
		"UpdateTag":     func(ctx context.Context, c numbers) error { return c.UpdateTag(ctx, "all", writeNothing) },
		"inside an inner Update": func(ctx context.Context, c numbers) error {
			return c.Update(ctx, 2, func(ctx context.Context, _ client.Intents) error { return c.Invalidate(ctx, 1) })
		},
		"an Update whose failure is ignored": func(ctx context.Context, c numbers) error {
			_ = c.Update(ctx, 1, func(context.Context, client.Intents) error { return client.RolledBack(errRefused) })
			return nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				s := newService(t)
				for _, values := range []numbers{s.ours, s.ours.Tenant("acme"), s.theirs} {
					before := s.committed.Load()
					require.NoError(t, values.Flush(t.Context()))
					require.NoError(t, s.increment(t.Context(), func(ctx context.Context) error {
						err := invalidate(ctx, values)
						assert.Equal(t, before, get(t, values, 1))
						return err
					}))
					require.Equal(t, before+1, get(t, values, 1))
				}
			})
		})
	}
}

func TestSchedule_U19_AnUnknownOutcomeRepeatsItToo(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newService(t)
		err := s.client.Update(t.Context(), nil, func(ctx context.Context, _ client.Intents) error {
			assert.NoError(t, s.ours.Invalidate(ctx, 1))
			get(t, s.theirs, 1)
			s.committed.Add(1)
			return errors.New("the reply to COMMIT is lost")
		}, client.MayAnnounce())
		require.ErrorAs(t, err, new(*client.OutcomeUnknownError))
		require.EqualValues(t, 1, get(t, s.theirs, 1))
	})
}

func TestSchedule_U19_AnOutageDelaysTheRepetitionAndFailsNoWrite(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newService(t)
		runs := 0
		began := time.Now()
		require.NoError(t, s.increment(t.Context(), func(ctx context.Context) error {
			runs++
			err := errors.Join(s.ours.Invalidate(ctx, 1), s.ours.InvalidateTag(ctx, "other"), s.ours.InvalidateTag(ctx, "third"))
			get(t, s.theirs, 1)
			s.server.SetFaults(clienttest.Faults{Away: true})
			return err
		}))
		require.Equal(t, 1, runs)
		require.LessOrEqual(t, time.Since(began), 2*time.Second, "one SettleTimeout for all names")
		s.server.SetFaults(clienttest.Faults{})
		time.Sleep(time.Minute)
		require.EqualValues(t, 1, get(t, s.theirs, 1))
	})
}

func TestOnlyTheFirstWritesOfAnOutageWaitForTheRepetition(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newService(t)
		get(t, s.ours, 1)
		s.server.SetFaults(clienttest.Faults{Away: true})
		write := func() time.Duration {
			began := time.Now()
			require.NoError(t, s.increment(t.Context(), func(ctx context.Context) error {
				ctx, cancel := context.WithTimeout(ctx, 100*time.Millisecond)
				defer cancel()
				assert.Error(t, errors.Join(s.ours.Invalidate(ctx, 1), s.ours.InvalidateTag(ctx, "all"), s.ours.Flush(ctx)))
				return nil
			}))
			return time.Since(began)
		}
		write()
		write()
		require.Less(t, write(), 200*time.Millisecond)
	})
}

func TestAFailedWriteRestoresAValueThatItsLoaderHasNotFilled(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := clienttest.New(t)
		rows := cache.NewBatch(c, "row", newTable(nil, product{ID: 1}, product{ID: 2}).many)
		get(t, rows, 1)
		require.ErrorIs(t, rows.Update(t.Context(), 1, func(ctx context.Context, _ client.Intents) error {
			_, err := rows.GetMany(ctx, []int64{1, 2})
			assert.NoError(t, err)
			return client.RolledBack(errRefused)
		}, client.RestoreAssumingAtomicWrite()), errRefused)
		require.Equal(t, client.Hit, peek(t, c, rows.Key(1)).Status)
		require.Equal(t, client.Empty, peek(t, c, rows.Key(2)).Status)
	})
}

func TestWhatIsNotRepeatedAfterAWriteFunction(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newService(t)
		require.ErrorIs(t, s.increment(t.Context(), func(ctx context.Context) error {
			assert.NoError(t, s.ours.Invalidate(ctx, 1))
			get(t, s.theirs, 1)
			return errRefused
		}), errRefused)
		require.Equal(t, client.Hit, peek(t, s.client, s.ours.Key(1)).Status, "the write was rolled back")

		sessions := stores.New[string, string](s.client, "session", time.Hour)
		require.NoError(t, s.increment(t.Context(), func(ctx context.Context) error {
			return errors.Join(s.client.Invalidate(ctx, "session:ann"), s.client.FlushPrefix(ctx, "session:"), sessions.Set(ctx, "ann", "new"))
		}))
		session, err := sessions.Get(t.Context(), "ann")
		require.NoError(t, err)
		require.Equal(t, "new", session)
	})
}

// 1: W writes v1. 2: its loader finds the transaction in its context, and fills v1. 3: W rolls back. 4: R must get v0.
func TestSchedule_U20_ARowOfAFailedTransactionDoesNotStay(t *testing.T) {
	for name, read := range map[string]func(context.Context, *service) error{
		"Get":            func(ctx context.Context, s *service) error { _, err := s.ours.Get(ctx, 1); return err },
		"GetMany":        func(ctx context.Context, s *service) error { _, err := s.ours.GetMany(ctx, []int{1, 2}); return err },
		"another client": func(ctx context.Context, s *service) error { _, err := s.theirs.Get(ctx, 1); return err },
		"an inner update that succeeds": func(ctx context.Context, s *service) error {
			return s.ours.Update(ctx, 2, func(ctx context.Context, _ client.Intents) error { _, err := s.ours.Get(ctx, 1); return err })
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				s := newService(t)
				require.ErrorIs(t, s.increment(withHolder(t.Context()), func(ctx context.Context) error {
					assert.NoError(t, read(ctx, s))
					return errRefused
				}), errRefused)
				require.Zero(t, get(t, s.theirs, 1))
			})
		})
	}
}

// 1: W's loader reads v1. 2: W rolls back. 3: the loader returns. Its fill must be rejected.
func TestSchedule_U20_ALoadOutlivesTheFailedFunction(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newService(t)
		slow := cache.New(s.client, "slow", afterSecond(s.find))
		require.ErrorIs(t, s.increment(withHolder(t.Context()), func(ctx context.Context) error {
			go func() { _, _ = slow.Get(context.WithoutCancel(ctx), 1) }()
			time.Sleep(time.Second / 2)
			return errRefused
		}), errRefused)
		time.Sleep(time.Second)
		require.Zero(t, get(t, slow, 1))
	})
}

func TestSchedule_U20_RightLoadersKeepTheirHits(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newService(t)
		fenced := cache.New(s.client, "fenced", func(ctx context.Context, _ int) (int, error) {
			scope.Of(ctx).NoteOwnSnapshot()
			return 19, nil
		})
		for values, result := range map[*cache.Cache[int, int]]error{fenced: errRefused, cache.New(s.client, "plain", constant(19)): nil} {
			require.ErrorIs(t, s.increment(t.Context(), func(ctx context.Context) error {
				_, err := values.Get(ctx, 1)
				assert.NoError(t, err)
				return result
			}), result)
			require.Equal(t, client.Hit, peek(t, s.client, values.Key(1)).Status)
		}
	})
}

// 1: W writes v1, and announces it. 2: its loader finds the transaction in its context. 3: W may crash now, so R must get v0.
func TestSchedule_U21_AnAnnouncedKeyIsNotFilled(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newService(t)
		whole := cache.New(s.client, "whole", s.ours.Get, cache.IgnoreParts())
		var kept context.Context
		require.NoError(t, s.increment(withHolder(t.Context()), func(ctx context.Context) error {
			kept = context.WithoutCancel(ctx)
			assert.NoError(t, s.ours.Announce(ctx, 1))
			own, err := whole.Get(ctx, 1)
			assert.EqualValues(t, 1, own)
			assert.Zero(t, get(t, s.theirs, 1))
			assert.Equal(t, client.Empty, peek(t, s.client, whole.Key(1)).Status, "nor is a value that is made from it")
			return err
		}))
		_, err := s.ours.Get(kept, 1)
		require.NoError(t, err)
		require.Equal(t, client.Hit, peek(t, s.client, s.ours.Key(1)).Status, "a worker fills it after the commit")
	})
}

// 1: W writes v1. 2: its loader takes the transaction from its context. 3: R must get v0, before W has ended.
func TestSchedule_U22_ALoaderThatTakesTheTransactionFillsNothing(t *testing.T) {
	for name, read := range map[string]func(context.Context, *service) error{
		"Get":            func(ctx context.Context, s *service) error { _, err := s.ours.Get(ctx, 1); return err },
		"GetMany":        func(ctx context.Context, s *service) error { _, err := s.ours.GetMany(ctx, []int{1, 2}); return err },
		"another client": func(ctx context.Context, s *service) error { _, err := s.theirs.Get(ctx, 1); return err },
		"a whole": func(ctx context.Context, s *service) error {
			_, err := cache.New(s.client, "whole", s.ours.Get, cache.IgnoreParts()).Get(ctx, 1)
			return err
		},
		"an inner update": func(ctx context.Context, s *service) error {
			return s.ours.Update(ctx, 2, func(ctx context.Context, _ client.Intents) error { _, err := s.ours.Get(ctx, 1); return err })
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				s := newService(t)
				pool := context.WithValue(t.Context(), transactionKey{}, "the pool, which the transaction replaces")
				require.NoError(t, s.increment(pool, func(ctx context.Context) error {
					assert.NoError(t, read(ctx, s))
					assert.Zero(t, s.client.Stats().Fills)
					assert.Zero(t, get(t, s.theirs, 1))
					return nil
				}))
			})
		})
	}
}

func TestSchedule_U22_OtherValuesOfTheContextCostNoHits(t *testing.T) {
	type loggerKey struct{}
	type logger struct {
		fields []string
		now    func() time.Time
	}
	bubble.Test(t, func(t *testing.T) {
		s := newService(t)
		rates := cache.New(s.client, "rate", func(ctx context.Context, _ int) (int, error) {
			ctx, cancel := context.WithCancel(ctx)
			defer cancel()
			_, isLabelled := pprof.Label(ctx, "step")
			assert.True(t, isLabelled)
			return len(ctx.Value(loggerKey{}).(logger).fields), nil
		})
		var kept context.Context
		require.NoError(t, s.increment(context.WithValue(t.Context(), loggerKey{}, logger{now: time.Now}), func(ctx context.Context) error {
			ctx, cancel := context.WithTimeout(pprof.WithLabels(ctx, pprof.Labels("step", "tax")), time.Second)
			defer cancel()
			kept = context.WithoutCancel(ctx)
			_, err := rates.Tenant("acme").GetMany(ctx, []int{1})
			return err
		}))
		_, err := s.ours.Get(kept, 1)
		require.NoError(t, err)
		require.EqualValues(t, 2, s.client.Stats().Fills, "nor does a worker lose them that has outlived the function")
	})
}
