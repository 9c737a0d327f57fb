package store_test

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"math"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/clienttest"
	"github.com/leasecache/leasecache/client/store"
	"github.com/leasecache/leasecache/internal/test/bubble"
	"github.com/leasecache/leasecache/internal/test/process"
	"github.com/leasecache/leasecache/internal/test/testnode"
)

const lockFor = 10 * time.Second

func newLock(server *clienttest.Cache) *store.Lock[string] {
	return store.NewLock[string](server.Client(client.Options{Logger: slog.New(slog.DiscardHandler)}), "job", lockFor)
}

func doNothing(context.Context, uint64) error { return nil }

func TestHoldersTakeTurnsWithGrowingTokens(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		server := clienttest.Start(t)
		var last atomic.Uint64
		var all sync.WaitGroup
		for range 3 {
			jobs := newLock(server)
			for range 4 {
				all.Go(func() {
					assert.NoError(t, jobs.Do(t.Context(), "report", func(ctx context.Context, token uint64) error {
						assert.Greater(t, token, last.Swap(token))
						assert.ErrorIs(t, jobs.TryDo(ctx, "report", doNothing), store.ErrLocked)
						assert.NoError(t, jobs.Tenant("acme").TryDo(ctx, "report", doNothing))
						time.Sleep(2 * lockFor)
						assert.Equal(t, token, last.Load())
						return ctx.Err()
					}))
				})
			}
		}
		all.Wait()
	})
}

func TestALockIsReleasedWhateverItsFunctionDoes(t *testing.T) {
	jobs := newLock(clienttest.Start(t))
	require.Equal(t, io.EOF, jobs.TryDo(t.Context(), "report", func(context.Context, uint64) error { return io.EOF }))
	require.Panics(t, func() { _ = jobs.TryDo(t.Context(), "report", func(context.Context, uint64) error { panic("lost") }) })
	ctx, cancel := context.WithCancel(t.Context())
	require.NoError(t, jobs.TryDo(ctx, "report", func(ctx context.Context, _ uint64) error {
		waiting, stop := context.WithTimeout(ctx, 20*time.Millisecond)
		defer stop()
		require.ErrorIs(t, jobs.Do(waiting, "report", doNothing), context.DeadlineExceeded)
		cancel()
		return nil
	}))
	require.NoError(t, jobs.TryDo(t.Context(), "report", doNothing))
}

func TestTheContextEndsBeforeTheLock(t *testing.T) {
	for _, faults := range []clienttest.Faults{{Away: true}, {Delay: time.Minute}} {
		bubble.Test(t, func(t *testing.T) {
			server := clienttest.Start(t)
			began := time.Now()
			err := newLock(server).Do(t.Context(), "report", func(ctx context.Context, _ uint64) error {
				server.SetFaults(faults)
				<-ctx.Done()
				require.ErrorIs(t, context.Cause(ctx), store.ErrLockLost)
				require.Equal(t, lockFor/5*4, time.Since(began))
				return nil
			})
			require.ErrorIs(t, err, store.ErrLockLost)
		})
	}
}

func TestALockThatMayBeTakenSaysSo(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		server := clienttest.Start(t)
		jobs := newLock(server)
		require.NoError(t, jobs.TryDo(t.Context(), "report", doNothing))
		server.SetFaults(clienttest.Faults{LoseReplies: true})
		time.AfterFunc(100*time.Millisecond, func() { server.SetFaults(clienttest.Faults{Away: true}) })
		require.ErrorIs(t, jobs.TryDo(t.Context(), "report", doNothing), store.ErrOutcomeUnknown)
	})
}

func TestALockOutlastsLostReplies(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		server := clienttest.Start(t)
		jobs := newLock(server)
		loseReplies := func(d time.Duration) {
			server.SetFaults(clienttest.Faults{LoseReplies: true})
			time.AfterFunc(d, func() { server.SetFaults(clienttest.Faults{}) })
		}
		require.NoError(t, jobs.TryDo(t.Context(), "report", doNothing))
		loseReplies(100 * time.Millisecond)
		require.NoError(t, jobs.TryDo(t.Context(), "report", func(ctx context.Context, _ uint64) error {
			loseReplies(3 * time.Second)
			time.Sleep(3 * lockFor)
			return ctx.Err()
		}))
		require.NoError(t, jobs.TryDo(t.Context(), "report", doNothing))
	})
}

// S5: 1 A pauses. 2 Its lock expires, and B takes it. 3 A wakes, and renews or releases its lock.
func TestSchedule_S5_TheNextHoldersLockStays(t *testing.T) {
	for _, renews := range []bool{false, true} {
		bubble.Test(t, func(t *testing.T) {
			server := clienttest.Start(t)
			a, b := newLock(server), newLock(server)
			taken, second := make(chan struct{}), make(chan error)
			err := a.Do(t.Context(), "report", func(ctx context.Context, first uint64) error {
				server.Advance(lockFor)
				go func() {
					second <- b.TryDo(t.Context(), "report", func(ctx context.Context, token uint64) error {
						assert.Greater(t, token, first)
						close(taken)
						time.Sleep(lockFor)
						return ctx.Err()
					})
				}()
				if <-taken; renews {
					<-ctx.Done()
				}
				return nil
			})
			require.ErrorIs(t, err, store.ErrLockLost)
			require.ErrorIs(t, a.TryDo(t.Context(), "report", doNothing), store.ErrLocked)
			require.NoError(t, <-second)
		})
	}
}

func TestSchedule_S3_ARefusedRenewalLosesTheLock(t *testing.T) {
	c := newTampering(t, testnode.Start(t))
	err := store.NewLock[int](c.Client, "job", 5*time.Second).MayLose().Do(t.Context(), 1, func(ctx context.Context, _ uint64) error {
		c.next.Store(&fault{"ms", "mn", refusal})
		<-ctx.Done()
		return ctx.Err()
	})
	require.ErrorIs(t, err, store.ErrLockLost)
	require.ErrorIs(t, err, context.Canceled)
}

func TestALockWithoutAHolderIsFreed(t *testing.T) {
	for name, leave := range map[string]func(*testing.T, *clienttest.Cache, *store.Lock[string]){
		"the caller gives up": func(t *testing.T, server *clienttest.Cache, jobs *store.Lock[string]) {
			server.SetFaults(clienttest.Faults{Delay: 20 * time.Millisecond})
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Millisecond)
			defer cancel()
			require.ErrorIs(t, jobs.Do(ctx, "report", nil), context.DeadlineExceeded)
			time.Sleep(time.Second)
		},
		"its replies are lost": func(t *testing.T, server *clienttest.Cache, jobs *store.Lock[string]) {
			server.SetFaults(clienttest.Faults{LoseReplies: true})
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Millisecond)
			defer cancel()
			require.Error(t, jobs.Do(ctx, "report", nil))
			time.Sleep(3 * time.Second)
		},
		"the release fails": func(t *testing.T, server *clienttest.Cache, jobs *store.Lock[string]) {
			require.NoError(t, jobs.Do(t.Context(), "report", func(context.Context, uint64) error {
				server.SetFaults(clienttest.Faults{Away: true})
				return nil
			}))
		},
	} {
		bubble.Test(t, func(t *testing.T) {
			server := clienttest.Start(t)
			jobs := newLock(server)
			require.NoError(t, jobs.TryDo(t.Context(), "other", doNothing))
			leave(t, server, jobs)
			server.SetFaults(clienttest.Faults{})
			require.NoError(t, doWithin(t, newLock(server), 4*time.Second, func(ctx context.Context, _ uint64) error {
				time.Sleep(lockFor) // the cleanup must spare this holder
				return nil
			}), name)
		})
	}
}

func doWithin(t *testing.T, jobs *store.Lock[string], limit time.Duration, fn func(context.Context, uint64) error) error {
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	return jobs.Do(ctx, "report", fn)
}

func TestCloseWaitsBrieflyForReleases(t *testing.T) {
	for work, want := range map[time.Duration]error{20 * time.Millisecond: nil, time.Second: store.ErrLocked} {
		bubble.Test(t, func(t *testing.T) {
			server := clienttest.Start(t)
			c := server.Client(client.Options{})
			var closing sync.WaitGroup
			_ = store.NewLock[string](c, "job", math.MaxInt64).MayLose().Do(t.Context(), "report", func(context.Context, uint64) error {
				closing.Go(func() { _ = c.Close() })
				time.Sleep(work)
				return nil
			})
			closing.Wait()
			require.Equal(t, want, newLock(server).TryDo(t.Context(), "report", doNothing))
		})
	}
}

func TestABusyWorkerLetsOthersIn(t *testing.T) {
	for _, workers := range []int{1, 3} {
		bubble.Test(t, func(t *testing.T) {
			const item = 100 * time.Millisecond
			server := clienttest.Start(t)
			worker, web := newLock(server), newLock(server)
			ctx, stop := context.WithCancel(t.Context())
			var items atomic.Int64
			var working sync.WaitGroup
			for range workers {
				working.Go(func() {
					for ctx.Err() == nil {
						_ = worker.Do(ctx, "report", func(context.Context, uint64) error {
							items.Add(1)
							time.Sleep(item)
							return nil
						})
					}
				})
			}
			time.Sleep(20*item + item/2)
			if workers == 1 {
				assert.EqualValues(t, 21, items.Load(), "without rivals it never pauses")
			}
			for range 5 {
				assert.NoError(t, doWithin(t, web, 50*item, doNothing))
				time.Sleep(item)
			}
			stop()
			working.Wait()
		})
	}
}

func TestAnEphemeralNodeWarnsOfFallingTokens(t *testing.T) {
	process.NeedsTime(t)
	for want, flags := range [][]string{nil, {"--ephemeral"}} {
		s := newShop(t, process.Start(t, process.Options{Flags: flags}).Listen)
		require.NoError(t, errors.Join(s.runJob(t.Context(), 1), s.runJob(t.Context(), 2)))
		require.EqualValues(t, want, s.Stats().Warnings["falling tokens"])
	}
}
