package turns

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/bubble"
)

func await(t *testing.T, q *Queues, keys ...string) *Turn {
	turn, err := q.Await(t.Context(), keys, time.Hour)
	assert.NoError(t, err)
	return turn
}

func TestWaitersKeepTheirOrder(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		q := &Queues{Places: 1}
		first := await(t, q, "k")
		var order []int
		for i := range 5 {
			go func() {
				defer await(t, q, "k").End()
				order = append(order, i)
			}()
			synctest.Wait()
		}
		await(t, q, "other").End()
		require.Empty(t, order)
		first.End()
		synctest.Wait()
		require.Equal(t, []int{0, 1, 2, 3, 4}, order)
		require.Empty(t, q.byKey)
	})
}

// Callers name any keys in any order, and some give up. No place expires, so a deadlock would take an hour.
func TestSchedule_U15_CrowdsOnSeveralKeys(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		q := &Queues{Places: 2}
		rng := rand.New(rand.NewPCG(1, 2))
		began := time.Now()
		var callers sync.WaitGroup
		for range 2000 {
			keys := []string{"a", "b", "c", "d"}
			rng.Shuffle(len(keys), func(i, j int) { keys[i], keys[j] = keys[j], keys[i] })
			keys = slices.Clip(keys[:1+rng.IntN(3)])
			patience := time.Duration(1+rng.IntN(1000)) * time.Millisecond
			callers.Go(func() {
				ctx, cancel := context.WithTimeout(t.Context(), patience)
				defer cancel()
				if turn, err := q.Await(ctx, keys, time.Hour); err == nil {
					time.Sleep(time.Millisecond)
					turn.End()
				}
			})
		}
		callers.Wait()
		require.Less(t, time.Since(began), time.Second)
		require.Empty(t, q.byKey)
	})
}

func TestAPlaceExpires(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		q := &Queues{Places: 1}
		began := time.Now()
		stuck := await(t, q, "k")
		next := await(t, q, "k")
		require.Equal(t, time.Hour, time.Since(began))
		stuck.End()
		require.Equal(t, 1, q.byKey["k"].taken)
		next.End()
	})
}

func TestAWaitCountsOnlyWithoutProgress(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		q := &Queues{Places: 1}
		began := time.Now()
		turns := make(chan *Turn, 2)
		first := await(t, q, "k")
		for range 2 {
			go func() { turns <- await(t, q, "k") }()
		}
		time.Sleep(time.Minute)
		first.End()
		second := <-turns
		require.Equal(t, began, second.Since)

		second.NoteProgress()
		second.End()
		third := <-turns
		require.Equal(t, time.Now(), third.Since)
		third.End()
	})
}

// 1 k gets room, and j has none. 2 All waiters of k move to j. 3 j gets room, and k has none. 4 All move back.
func TestACrowdOnTwoBusyKeysTakesOnePlaceInTheirQueues(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		q := &Queues{Places: 1}
		holder := await(t, q, "k", "j")
		var served, wanted []int
		var leave []context.CancelFunc
		var all sync.WaitGroup
		for i := range 100 {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			if i%10 == 0 {
				leave = append(leave, cancel)
			} else {
				wanted = append(wanted, i)
			}
			all.Go(func() {
				if turn, err := q.Await(ctx, []string{"k", "j", fmt.Sprint("cart", i)}, time.Hour); err == nil {
					served = append(served, i)
					turn.End()
				}
			})
			synctest.Wait()
		}
		for _, cancel := range leave {
			cancel()
		}
		synctest.Wait()
		require.Equal(t, 1, q.byKey["k"].waiting.Len()+q.byKey["j"].waiting.Len())
		holder.End()
		all.Wait()
		require.Equal(t, wanted, served)
		require.Empty(t, q.byKey)
		require.Empty(t, q.convoys)
	})
}
