package demo

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/bubble"
	"github.com/leasecache/leasecache/internal/test/process"
)

// fake is a cache and a database in memory, whose faults are chosen by the test. A fill is rejected if the key was invalidated since the
// miss, so the test knows the only reason for stale reads.
type fake struct {
	forget   bool          // a write deletes the value
	announce bool          // a write also keeps the key uncached until its end
	late     time.Duration // how long a write takes after the commit
	broken   error         // of all reads

	mu       sync.Mutex
	versions [3]int64
	values   map[string][]byte
	voids    map[string]int
	intents  map[string]int
}

func (f *fake) load(_ context.Context, id int) (product, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return product{ID: id, Version: f.versions[id]}, nil
}

func (f *fake) read(ctx context.Context, key string, load loader) ([]byte, error) {
	if f.broken != nil {
		return nil, f.broken
	}
	f.mu.Lock()
	b, ok := f.values[key]
	void := f.voids[key]
	f.mu.Unlock()
	if ok {
		return b, nil
	}
	b, err := load(ctx)
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.voids[key] == void && f.intents[key] == 0 {
		f.values[key] = b
	}
	return b, err
}

func (f *fake) write(_ context.Context, id int, key string, committed func(int64)) error {
	if f.announce {
		f.change(key, 1)
	}
	f.mu.Lock()
	f.versions[id]++
	version := f.versions[id]
	f.mu.Unlock()
	committed(version)
	time.Sleep(f.late)
	if f.announce {
		f.change(key, -1)
	} else if f.forget {
		f.change(key, 0)
	}
	return nil
}

func (f *fake) change(key string, intents int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.intents[key] += intents
	f.voids[key]++
	delete(f.values, key)
}

func (f *fake) workload(o Options) *workload {
	f.values, f.voids, f.intents = map[string][]byte{}, map[string]int{}, map[string]int{}
	return &workload{
		Options: o, strategy: strategy{"fake", f.read, f.write}, load: f.load, judge: newJudge(make([]int64, 3)), tally: newTally("fake"),
	}
}

// run uses simulated time, so that a busy machine makes as many requests as an idle one.
func (f *fake) run(t *testing.T) (got Result) {
	t.Helper()
	bubble.Test(t, func(t *testing.T) {
		w := f.workload(Options{Products: 3, Readers: 4, Writers: 2, Duration: 150 * time.Millisecond, Seed: 1, Delays: Delays{
			Think: Delay{ToUS: 200}, WriterThink: Delay{FromUS: 1000, ToUS: 2000},
		}})
		require.NoError(t, w.run(t.Context()))
		require.Equal(t, w.tally.result.Reads, w.tally.readTime.TotalCount())
		require.Equal(t, w.tally.result.Writes, w.tally.writeTime.TotalCount())
		got = w.tally.finish()
	})
	return got
}

func TestCacheThatKeepsOldValues(t *testing.T) {
	got := (&fake{}).run(t)
	require.Positive(t, got.AfterAck.Reads)
	require.GreaterOrEqual(t, got.AfterCommit.Reads, got.AfterAck.Reads)
	require.Positive(t, got.AfterAck.WorstAgeMS)
	require.GreaterOrEqual(t, got.AfterCommit.WorstAgeMS, got.AfterAck.WorstAgeMS)
	require.LessOrEqual(t, got.Loads, int64(3*4), "only the first readers of each key load it")
}

func TestLateDeleteIsStaleOnlyBeforeAck(t *testing.T) {
	got := (&fake{forget: true, late: 3 * time.Millisecond}).run(t)
	require.Zero(t, got.AfterAck)
	require.Positive(t, got.AfterCommit.Reads)
	require.Positive(t, got.AfterCommit.WorstAgeMS)
}

func TestCorrectCacheIsNotStale(t *testing.T) {
	got := (&fake{announce: true, late: 3 * time.Millisecond}).run(t)
	require.Zero(t, got.AfterAck)
	require.Zero(t, got.AfterCommit)
	require.Positive(t, got.Hits)
	require.Positive(t, got.Loads)
	require.Positive(t, got.Writes)
	require.Zero(t, got.Errors)
}

func TestErrorsAreCounted(t *testing.T) {
	got := (&fake{broken: errors.New("the cache is on fire")}).run(t)
	require.Zero(t, got.Reads)
	require.Positive(t, got.Errors)
	require.Equal(t, "the cache is on fire", got.FirstError)
}

func TestWrongValueIsAnError(t *testing.T) {
	f := &fake{}
	w := f.workload(Options{Delays: UsualDelays()})
	key := w.mode.key(0)
	f.values[key] = []byte(`{"id":5,"version":1}`)
	w.readOne(t.Context(), 0)
	require.Contains(t, w.tally.result.FirstError, "returned product 5 under the key of product 0")
	f.values[key] = []byte("VALUE")
	w.readOne(t.Context(), 0)
	require.EqualValues(t, 2, w.tally.result.Errors)
	require.Zero(t, w.tally.result.Reads)
}

func TestCancelledRunEndsAtOnce(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	time.AfterFunc(20*time.Millisecond, cancel)
	w := (&fake{}).workload(Options{Products: 3, Readers: 1, Writers: 1, Duration: time.Hour, Delays: UsualDelays()})
	start := time.Now()
	require.ErrorIs(t, w.run(ctx), context.Canceled)
	process.CheckTime(t, time.Since(start), 2*time.Second)
}

func TestLeftInCache(t *testing.T) {
	var left Left
	for _, value := range []string{`{"id":1,"version":2}`, `{"id":2,"version":2}`, `{"id":3,"version":4}`} {
		require.NoError(t, left.add([]byte(value), []int64{1, 2, 3, 3}))
	}
	require.Equal(t, Left{Cached: 3, Stale: 2}, left)
	require.Error(t, left.add([]byte("?"), nil))
}
