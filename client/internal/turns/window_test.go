package turns

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/bubble"
)

const (
	intent = 5 * time.Second
	ms     = time.Millisecond
)

// commit runs a write in its turn.
func commit(ctx context.Context, q *Queues, write func(), keys ...string) bool {
	turn, err := q.Await(ctx, keys, intent)
	if err != nil {
		return false
	}
	write()
	turn.NoteCommit()
	turn.End()
	return true
}

func TestWritersOfOtherRowsDoNotWait(t *testing.T) {
	const length = 20 * time.Second
	times := map[string]func(rng *rand.Rand, elapsed time.Duration) time.Duration{
		"equal":     func(*rand.Rand, time.Duration) time.Duration { return 50 * ms },
		"slow":      func(*rand.Rand, time.Duration) time.Duration { return 400 * ms },
		"random":    func(rng *rand.Rand, _ time.Duration) time.Duration { return time.Duration(1+rng.IntN(200)) * ms },
		"two kinds": func(rng *rand.Rand, _ time.Duration) time.Duration { return time.Duration(2+200*rng.IntN(2)) * ms },
		"slower later": func(_ *rand.Rand, elapsed time.Duration) time.Duration {
			return 20*ms + 80*ms*min(elapsed/time.Second, 1)
		},
	}
	for name, timeOf := range times {
		for _, writers := range []int{24, 200} {
			t.Run(fmt.Sprint(name, writers), func(t *testing.T) {
				bubble.Test(t, func(t *testing.T) {
					q := &Queues{Places: 4}
					began := time.Now()
					var busy atomic.Int64
					var all sync.WaitGroup
					for i := range writers {
						rng := rand.New(rand.NewPCG(1, uint64(i)))
						write := func() {
							took := timeOf(rng, time.Since(began))
							time.Sleep(took)
							busy.Add(int64(took))
						}
						time.Sleep(time.Microsecond) // for a fixed order
						all.Go(func() {
							for time.Since(began) < length {
								commit(t.Context(), q, write, "list", fmt.Sprint("row", i))
							}
						})
					}
					all.Wait()
					share := float64(busy.Load()) / float64(length) / float64(writers)
					t.Log(share)
					require.Greater(t, share, 0.8)
					require.Empty(t, q.byKey)
				})
			})
		}
	}
}

func TestBuyersOfOneRowStayFew(t *testing.T) {
	for _, c := range []struct {
		instances, most int
		hold            time.Duration
		carts           bool
	}{
		{1, 12, 5 * ms, false}, {1, 16, 5 * ms, true}, {32, 400, 5 * ms, false}, {32, 512, 5 * ms, true}, {8, 80, 50 * ms, true},
	} {
		t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				instances := make([]Queues, c.instances)
				for i := range instances {
					instances[i].Places = 4
				}
				row := make(chan struct{}, 1)
				row <- struct{}{} // a slow start must not count as usual
				time.AfterFunc(400*ms, func() { <-row })
				var writing atomic.Int64
				var most int
				var longest time.Duration
				buy := func() {
					began := time.Now()
					writing.Add(1)
					row <- struct{}{}
					time.Sleep(c.hold)
					most = max(most, int(writing.Add(-1))+1)
					longest = max(longest, time.Since(began))
					<-row
				}
				var all sync.WaitGroup
				for i := range 3000 {
					keys := []string{"product"}
					if c.carts {
						keys = append(keys, fmt.Sprint("cart", i))
					}
					time.Sleep(time.Microsecond)
					all.Go(func() { commit(t.Context(), &instances[i%c.instances], buy, keys...) })
				}
				all.Wait()
				t.Log(most, longest)
				require.LessOrEqual(t, most, c.most)
				require.Less(t, longest, intent*9/10)
			})
		})
	}
}

func TestLockedRowsDoNotStopTheirList(t *testing.T) {
	for name, c := range map[string]struct {
		stuck  int
		keys   func(i int) []string
		within time.Duration
	}{
		"one row":                        {50, func(int) []string { return []string{"list", "locked"} }, 10 * ms},
		"one row, and keys of their own": {6, func(i int) []string { return []string{"list", "locked", fmt.Sprint("own", i)} }, time.Second},
		"six rows":                       {6, func(i int) []string { return []string{"list", fmt.Sprint("locked", i)} }, time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				q := &Queues{Places: 4}
				var all sync.WaitGroup
				for i := range c.stuck {
					all.Go(func() { commit(t.Context(), q, func() { time.Sleep(4 * time.Second) }, c.keys(i)...) })
				}
				time.Sleep(ms)
				ctx, cancel := context.WithTimeout(t.Context(), c.within)
				defer cancel()
				for i := range 10 {
					all.Go(func() { assert.True(t, commit(ctx, q, func() { time.Sleep(ms) }, "list", fmt.Sprint("row", i))) })
				}
				all.Wait()
				require.Empty(t, q.byKey)
			})
		})
	}
}
