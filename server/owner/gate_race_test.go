package owner

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/storage/memory"
	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/shard"
)

// observer records which shards may be open: an opening before the Owner begins it, and a
// closing after the Owner has finished it.
type observer struct {
	tenure []atomic.Uint32 // the first epoch of the tenure; 0: this node may not serve the shard
	until  atomic.Int64    // the latest end of any session so far
	epoch  shard.Epoch     // the newest epoch of the agent
}

// One goroutine opens, closes and raises shards, and extends and ends sessions, as the
// agent does. Others use the shards with readings of the clock that may be old. No command
// has an effect while the observer knows no owner, sees what another tenure stored, or
// succeeds with a reading from after the end of the session.
func TestSchedule_H6_CommandsRaceWithGates(t *testing.T) {
	const shards, keys, workers, steps = 8, 40, 6, 1000
	var clock atomic.Int64
	clock.Store(int64(time.Hour))
	k := newKeeper(shards)
	cache, err := memory.New(memory.Options{Bytes: 16 << 20, MaxItem: 4096, MaxPartitions: 4})
	require.NoError(t, err)
	w := New(Options{Keeper: k, Cache: cache, Limits: lease.DefaultLimits(), Clock: clock.Load})
	o := &observer{tenure: make([]atomic.Uint32, shards)}

	var ended atomic.Bool
	var all sync.WaitGroup
	var served, rejected, parked atomic.Int64
	for i := range workers {
		all.Go(func() {
			r := rand.New(rand.NewPCG(uint64(i), 1))
			now := clock.Load()
			for !ended.Load() {
				if r.IntN(4) == 0 {
					now = clock.Load() // otherwise the batch continues
				}
				err := o.use(t, w, r, now, fmt.Sprintf("k%d", r.IntN(keys)), &parked)
				if err != nil {
					rejected.Add(1)
					continue
				}
				served.Add(1)
				if end := o.until.Load(); now >= end {
					t.Errorf("a command succeeded with the reading %d, after the last session ended at %d", now, end)
				}
			}
		})
	}
	enough := time.Now().Add(30 * time.Second)
	for time.Now().Before(enough) && (served.Load() < 2000 || rejected.Load() < 2000) {
		o.agent(t, w, &clock, steps)
	}
	ended.Store(true)
	all.Wait()
	require.NoError(t, w.Stop(t.Context()))
	require.NoError(t, cache.Close())
	require.Zero(t, parked.Load(), "readers without an answer")
	t.Logf("%d commands succeeded, %d were rejected", served.Load(), rejected.Load())
	require.Positive(t, served.Load())
	require.Positive(t, rejected.Load())
}

// agent is the only goroutine that opens and closes.
func (o *observer) agent(t *testing.T, w *Owner, clock *atomic.Int64, steps int) {
	r := rand.New(rand.NewPCG(uint64(o.epoch), 7))
	session, epoch := shard.Session(0), o.epoch
	at := make([]shard.Epoch, len(o.tenure)) // the current epoch of each shard
	left := make([]uint32, len(o.tenure))    // tenures of shards in a planned move
	defer func() { o.epoch = epoch }()
	for step := 0; step < steps || session != 0; step++ {
		runtime.Gosched()
		now := clock.Add(r.Int64N(int64(time.Millisecond)))
		id := shard.ID(r.IntN(len(o.tenure)))
		switch r.IntN(9) {
		case 0, 1:
			if session == 0 {
				continue
			}
			w.Close(id)
			o.tenure[id].Store(0)
			left[id] = 0
		case 2, 3, 4:
			if session == 0 || o.tenure[id].Load() != 0 {
				continue
			}
			epoch++
			at[id], left[id] = epoch, 0
			o.tenure[id].Store(uint32(epoch))
			require.NoError(t, w.Open(id, Start{Epoch: epoch}))
		case 5:
			if left[id] != 0 { // the move was cancelled
				o.tenure[id].Store(left[id])
				left[id] = 0
			}
			if o.tenure[id].Load() != 0 {
				epoch++
				at[id] = epoch
				w.Raise(id, epoch)
			}
		case 6:
			if session == 0 {
				epoch++
				session = shard.Session(epoch)
			}
			o.until.Store(now + int64(5*time.Millisecond))
			require.True(t, w.Extend(session, now+int64(5*time.Millisecond)))
		case 7:
			if session == 0 || r.IntN(4) > 0 {
				continue
			}
			w.Lapse(session)
			for i := range o.tenure {
				o.tenure[i].Store(0)
				left[i] = 0
			}
			require.False(t, w.Extend(session, now+int64(time.Hour)))
			session = 0
		case 8:
			if tenure := o.tenure[id].Load(); tenure != 0 {
				if _, ok := w.Leave(id, at[id]); ok { // false if the session has ended
					o.tenure[id].Store(0)
					left[id] = tenure
				}
			}
		}
	}
}

// use executes a command on a key. Each stored value names its tenure.
func (o *observer) use(t *testing.T, w *Owner, r *rand.Rand, now int64, name string, parked *atomic.Int64) error {
	hash, key := hashOf(name)
	id := shard.OfHash(hash, uint32(len(o.tenure)))
	seen := func(value []byte) {
		if in, is := binary.BigEndian.Uint32(value), o.tenure[id].Load(); in != is {
			t.Errorf("shard %d shows in tenure %d what was stored in %d", id, is, in)
		}
	}
	switch r.IntN(4) {
	case 0:
		_, err := w.caller().Get(now, hash, key, viewing(func(it *lease.Item) { seen(it.Value) }))
		return err
	case 1:
		_, err := w.caller().Invalidate(now, hash, key, 0)
		return err
	case 2:
		return w.Lease(now, hash, key, lease.Read{StaleOK: true, Wait: int64(time.Hour)}, &checkingReader{seen: seen, parked: parked})
	}
	value := make([]byte, 4)
	_, err := w.caller().Edit(now, hash, key, during{it: lease.Item{Value: value}, do: func(cur *lease.Current) {
		if cur.Found {
			seen(cur.Item.Value)
		}
		is := o.tenure[id].Load()
		if is == 0 {
			t.Errorf("shard %d: a command has an effect, and there is no owner", id)
		}
		binary.BigEndian.PutUint32(value, is)
	}})
	return err
}

type viewing func(*lease.Item)

func (v viewing) View(it *lease.Item) { v(it) }

// checkingReader checks the value that it gets, also after a wait.
type checkingReader struct {
	seen   func([]byte)
	parked *atomic.Int64
	waits  bool
}

func (r *checkingReader) Park() lease.Reader {
	r.waits = true
	r.parked.Add(1)
	return r
}

func (r *checkingReader) Answer(a *lease.Answer) {
	if a.Kind == lease.Hit {
		r.seen(a.Item.Value)
	}
	if r.waits {
		r.parked.Add(-1)
	}
}
