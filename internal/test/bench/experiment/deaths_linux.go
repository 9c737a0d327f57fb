package experiment

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlfence"
	"github.com/leasecache/leasecache/internal/nap"
	"github.com/leasecache/leasecache/internal/test/bench/report"
)

// deaths measures how long a key stays uncached after its writer died, with a reader that can fence the
// database, and checks that it stays uncached with one that cannot.
func deaths(ctx context.Context, b *Bench) {
	s := b.source(ctx)
	row := uint32(0) // each death has a row of its own
	for _, length := range b.Scale.Intents {
		p := report.Point{Case: report.WithFencer, X: length.Seconds(), Server: report.AtIntent}
		s.measured(ctx, &p, func() {
			var wg sync.WaitGroup
			var mu sync.Mutex
			var errs []error
			for range b.Scale.Deaths {
				row++
				mine := row
				wg.Go(func() {
					fence := &timedFencer{Fencer: s.fence}
					began, took, err := s.death(ctx, mine, length, time.Minute, fence)
					mu.Lock()
					defer mu.Unlock()
					errs = append(errs, err)
					awaited := fence.began.Sub(began)
					p.Add(report.Cached, millis(took))
					p.Add(report.Awaited, millis(awaited))
					p.Add(report.Fencing, millis(fence.took))
					p.Add(report.Filling, millis(took-awaited-fence.took))
				})
				_ = nap.Sleep(ctx, 100*time.Millisecond) // fences at the same time would wait for each other
			}
			wg.Wait()
			ok(errors.Join(errs...))
		})
		b.add(p)
	}
	length := b.Scale.Intents[0]
	_, took, err := s.death(ctx, row+1, length, b.Scale.Unfenced, nil)
	if !errors.Is(err, errUncached) {
		ok(errors.Join(err, errors.New("the key of a dead writer was cached without a fence")))
	}
	p := report.Point{Case: report.NoFencer, X: length.Seconds(), Server: report.AtIntent}
	p.Add(report.Unfenced, millis(took))
	b.add(p)
}

func millis(d time.Duration) float64 { return micros(d) / 1e3 }

// timedFencer records when it was called and how long the fence took.
type timedFencer struct {
	client.Fencer
	began time.Time
	took  time.Duration
}

func (t *timedFencer) Fence(ctx context.Context, cluster string, shard uint32, token uint64) error {
	t.began = time.Now()
	err := t.Fencer.Fence(ctx, cluster, shard, token)
	t.took = time.Since(t.began)
	return err
}

var errUncached = errors.New("the key of a dead writer was not cached again")

// death lets a writer die and reads its row until the cache has it, or for the time most after the end of
// the intent. It returns the start of the intent, as a writer may die at any time in it, and the time since.
func (s *source) death(ctx context.Context, row uint32, length, most time.Duration, fencer client.Fencer) (began time.Time, took time.Duration, err error) {
	reader, err := client.New(client.Options{Addr: s.cache.Addr, Fencer: fencer})
	if err != nil {
		return began, 0, err
	}
	defer reader.Close()
	if began, err = s.die(ctx, row, length); err != nil {
		return began, 0, err
	}
	read := s.fence.Loader(s.load)
	for took < length+most {
		v, err := reader.Get(ctx, key(row), read)
		took = time.Since(began)
		if err != nil || v.Cached {
			return began, took, err
		}
		_ = nap.Sleep(ctx, 2*time.Millisecond)
	}
	return began, took, errUncached
}

// die leaves an intent and a transaction open, and closes the connections without a message, as the kernel
// does for a killed process. It returns the start of the intent.
func (s *source) die(ctx context.Context, row uint32, length time.Duration) (began time.Time, err error) {
	cfg, err := pgx.ParseConfig(s.dsn)
	if err != nil {
		return began, err
	}
	var conn net.Conn
	cfg.DialFunc = func(ctx context.Context, network, addr string) (_ net.Conn, err error) {
		conn, err = (&net.Dialer{}).DialContext(ctx, network, addr)
		return conn, err
	}
	db := stdlib.OpenDB(*cfg)
	defer db.Close()
	db.SetMaxOpenConns(1)
	writer, err := client.New(client.Options{Addr: s.cache.Addr})
	if err != nil {
		return began, err
	}
	defer writer.Close()
	// With its connections open, the writer dies within a moment after the start of the intent.
	var intent client.Intent
	err = whenAvailable(ctx, func() error {
		if _, err := writer.Cluster(ctx); err != nil {
			return err
		}
		if err := db.PingContext(ctx); err != nil {
			return err
		}
		intent, err = writer.BeginIntent(ctx, key(row), client.IntentOptions{Length: length})
		return err
	})
	if err != nil {
		return began, err
	}
	in, err := client.NewIntents(intent)
	if err != nil {
		return began, err
	}
	dead := errors.New("dead")
	err = sqlfence.Postgres(db, sqlfence.Options{}).InTx(ctx, in, func(tx sqlfence.Tx) error {
		return errors.Join(change(ctx, tx, row), conn.Close(), dead)
	})
	if !errors.Is(err, dead) {
		return began, fmt.Errorf("change a row and die: %w", err)
	}
	return intent.Deadline.Add(-length), nil
}
