package integration

import (
	"context"
	"database/sql"
	"errors"
	"math/rand/v2"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	_ "github.com/go-sql-driver/mysql"
	_ "github.com/jackc/pgx/v5/stdlib"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlfence"
	"github.com/leasecache/leasecache/internal/test/database"
	"github.com/leasecache/leasecache/internal/test/testnode"
)

// TestNoReadIsOlderThanDatabase runs readers and writers at the same time. Writers stall for
// longer than their intents, roll back, or lose the reply to COMMIT, and the server restarts in
// the middle.
func TestNoReadIsOlderThanDatabase(t *testing.T) {
	t.Parallel()
	t.Run("sqlite", func(t *testing.T) {
		t.Parallel()
		s := newShop(t, 8)
		require.Zero(t, storm(t, s, s.fence))
	})
	t.Run("postgres", func(t *testing.T) {
		t.Parallel()
		dsn, ok := database.Postgres.DSN(t)
		if !ok {
			return
		}
		db, err := sql.Open("pgx", dsn)
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, db.Close()) })
		s := stockShop(t, db, sqlfence.Postgres(db, sqlfence.Options{}), 8)
		require.Zero(t, storm(t, s, s.fence))
	})
	t.Run("mariadb", func(t *testing.T) {
		t.Parallel()
		if !database.MariaDB.Wanted(t) {
			return
		}
		db, err := sql.Open("mysql", database.MariaDB.New(t).DSN(""))
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, db.Close()) })
		s := stockShop(t, db, sqlfence.MySQL(db, sqlfence.Options{}), 8)
		require.Zero(t, storm(t, s, s.fence))
	})
	t.Run("without a fence the same run finds stale reads", func(t *testing.T) {
		t.Parallel()
		require.NotZero(t, storm(t, newShop(t, 8), noFence{}))
	})
}

// noFence pretends to raise the fence.
type noFence struct{}

func (noFence) Fence(context.Context, string, uint32, uint64) error { return nil }

// storm returns the number of reads that were older than a version known to be committed when
// they began.
func storm(t *testing.T, s *shop, fencer client.Fencer) (stale int64) {
	n := testnode.Start(t)
	writer := n.Client(t)
	s.install(t, writer)
	readers := []*client.Client{n.Client(t, func(o *client.Options) { o.Fencer = fencer }), n.Client(t)}

	r := &run{shop: s}
	defer func() {
		t.Logf("%d reads, %d of them cached, %d stale; updates: %+v", r.reads.Load(), r.cached.Load(), r.stale.Load(), writer.Stats())
	}()
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel()
	for i := range 8 {
		wg.Go(func() {
			for ctx.Err() == nil {
				r.read(ctx, t, readers[i%2], rand.IntN(len(r.floor)))
				time.Sleep(200 * time.Microsecond) // leave the processor to the writers, which have the faults
			}
		})
	}
	for i := range 4 {
		wg.Go(func() { r.write(ctx, t, writer, readers[0], i) })
	}
	// The run ends after a number of updates, not after a time, so a busy machine does the same
	// work. Each writer goes through all its faults twice before the restart, and twice after it.
	_, unfenced := fencer.(noFence)
	await := func(updates uint64) {
		require.Eventually(t, func() bool {
			return t.Failed() || writer.Stats().Updates >= updates && r.cached.Load() > 0 && (!unfenced || r.stale.Load() > 0)
		}, 5*time.Minute, 10*time.Millisecond, "%d updates, a cached read and, without a fence, a stale one", updates)
	}
	await(100)
	n.Restart(t)
	await(200)
	cancel()
	wg.Wait()
	require.NotZero(t, writer.Stats().Committed)
	return r.stale.Load()
}

// run is the state that all goroutines of a storm share.
type run struct {
	shop                 *shop
	floor                [8]atomic.Int64 // highest version known to be committed, by product
	reads, cached, stale atomic.Int64
}

// read reads a product once, and reports whether the cache has it.
func (r *run) read(ctx context.Context, t *testing.T, c *client.Client, id int) (cached bool) {
	known := r.floor[id].Load()
	v, err := c.Get(ctx, product(id), r.shop.load)
	if ctx.Err() != nil {
		return false
	}
	if err != nil {
		t.Error(err)
		return false
	}
	version, err := strconv.ParseInt(string(v.Data), 10, 64)
	if err != nil {
		t.Error(err)
	}
	if version < known {
		r.stale.Add(1)
	}
	raise(&r.floor[id], version)
	r.reads.Add(1)
	if v.Cached {
		r.cached.Add(1)
	}
	return v.Cached
}

// write updates products with c until ctx ends. The reader can fence.
func (r *run) write(ctx context.Context, t *testing.T, c, reader *client.Client, w int) {
	// The faults need intents that expire soon. On a busy machine such an intent may expire before the
	// write can begin, so its length adapts to the machine.
	const shortest, longest = 100 * time.Millisecond, 3 * time.Second
	short := shortest
	for i := w; ctx.Err() == nil; i++ {
		id := rand.IntN(len(r.floor))
		intent := short
		if i%6 == 0 { // commits on a busy machine, too
			intent = 5 * time.Second
		}
		err := c.Update(ctx, []string{product(id)}, func(wctx context.Context, in client.Intents) error {
			var before func() error
			switch i % 6 {
			case 1: // stalls for longer than the intent, and continues
				time.Sleep(intent + 20*time.Millisecond)
				wctx = ctx
			case 2:
				before = func() error { return errors.New("the application rolls back") }
			case 4: // stalls until the old version is cached again: only the fence prevents a stale read
				time.Sleep(intent)
				for ctx.Err() == nil && !r.read(ctx, t, reader, id) {
					time.Sleep(time.Millisecond)
				}
				wctx = ctx
				defer r.read(ctx, t, reader, id)
			}
			version, err := r.shop.bump(wctx, in, id, before)
			if err != nil {
				return err
			}
			raise(&r.floor[id], int64(version))
			if i%6 == 3 || i%12 == 1 {
				return errors.New("the reply to COMMIT was lost")
			}
			return nil
		}, client.WithIntent(intent))
		var unknown *client.OutcomeUnknownError
		if err != nil && ctx.Err() == nil && !client.IsRolledBack(err) && !errors.As(err, &unknown) &&
			!errors.Is(err, client.ErrIntentUnavailable) {
			t.Error(err)
		}
		if errors.Is(err, client.ErrIntentUnavailable) {
			short = min(2*short, longest)
		} else {
			short = max(short*3/4, shortest).Truncate(time.Millisecond)
		}
		time.Sleep(10 * time.Millisecond)
	}
}

func raise(a *atomic.Int64, to int64) {
	for {
		v := a.Load()
		if v >= to || a.CompareAndSwap(v, to) {
			return
		}
	}
}
