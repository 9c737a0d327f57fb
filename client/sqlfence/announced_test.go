package sqlfence_test

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/leasecache/leasecache/client"
	typed "github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/client/sqlfence"
)

// statements are the body of a write.
type statements func(ctx context.Context, tx sqlfence.ExecQuerier) error

// writers are the ways to make a write function of them.
func writers(s *source) map[string]func(write statements) client.WriteFunc {
	return map[string]func(write statements) client.WriteFunc{
		"Write": func(write statements) client.WriteFunc {
			return s.Write(func(ctx context.Context, tx sqlfence.Conn) error { return write(ctx, tx) })
		},
		"WriteTx": func(write statements) client.WriteFunc {
			return sqlfence.WriteTx(&s.Fence, s.db.BeginTx, func(ctx context.Context, tx *sql.Tx) error { return write(ctx, tx) })
		},
		"WriteVia": func(write statements) client.WriteFunc {
			return s.WriteVia(func(ctx context.Context, check sqlfence.Check) error {
				return inTransaction(ctx, s.db, func(tx *sql.Tx) error {
					return check(tx, func() error { return write(ctx, tx) })
				})
			})
		},
	}
}

// inTransaction is what frameworks have: it commits if fn returns nil.
func inTransaction(ctx context.Context, db *sql.DB, fn func(tx *sql.Tx) error) error {
	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer func() { _ = tx.Rollback() }()
	if err := fn(tx); err != nil {
		return err
	}
	return tx.Commit()
}

// load reads the row a.
func load(s *source) client.Loader {
	return s.Loader(func(ctx context.Context, tx sqlfence.Tx, _ string) (v client.Value, err error) {
		err = tx.QueryRowContext(ctx, "SELECT n FROM things WHERE k = 'a'").Scan(&v.Data)
		return v, err
	})
}

// TestSchedule_H18a_IntentOfAnnouncedKeyExpires:
//
//	1: W writes v1 and announces k. 2: the cache opens W's intent, and W stalls before it knows. 3: the intent becomes a
//	doubt, here because the cache restarts. R raises the fence, reads v0 and fills it. 4: W must not commit.
//
// With SQLite, R has to wait for W.
func TestSchedule_H18a_IntentOfAnnouncedKeyExpires(t *testing.T) {
	onServers(t, func(t *testing.T, s *source, _ func(string) string) {
		for name, write := range writers(s) {
			t.Run(name, func(t *testing.T) {
				run(t, s.db, "UPDATE things SET n = 0")
				cache := newCache(t)
				next := make(chan func(), 1)
				w := cache.client(t, s, func(o *client.Options) {
					o.MapEvery = -1 // no other replies
					o.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
						conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
						return stalled{conn, next}, err
					}
				})
				r := cache.client(t, s)
				k := inShard(3)
				err := w.Update(t.Context(), []string{inShard(5)}, write(func(ctx context.Context, tx sqlfence.ExecQuerier) error {
					_, err := tx.ExecContext(ctx, "UPDATE things SET n = 1 WHERE k = 'a'")
					require.NoError(t, err)
					next <- func() {
						cache.Restart(t)
						for { // until the reader's connections lead to the new server
							v, err := r.Get(ctx, k, load(s))
							if err == nil && v.Cached {
								require.Equal(t, "0", string(v.Data))
								return
							}
							if ctx.Err() != nil {
								t.Error("the reader cannot fill the key")
								return
							}
						}
					}
					return client.Announce(ctx, k)
				}), client.WithAttempts(1))
				require.ErrorIs(t, err, client.ErrFenced)
				require.Zero(t, number(t, s.db, "SELECT sum(n) FROM things"), "the cache has 0")
			})
		}
	})
}

// TestSchedule_H18b_FenceOfAnnouncedKeyIsLocked: W has locks of its own by then, so it must not wait for others. It rolls
// back, and the next attempt waits before it writes.
func TestSchedule_H18b_FenceOfAnnouncedKeyIsLocked(t *testing.T) {
	onServers(t, func(t *testing.T, s *source, _ func(string) string) {
		for name, write := range writers(s) {
			t.Run(name, func(t *testing.T) {
				w := newCache(t).client(t, s)
				recoverer, err := s.db.Begin()
				require.NoError(t, err)
				defer func() { _ = recoverer.Rollback() }()
				info, err := w.Cluster(ctx(t))
				require.NoError(t, err)
				_, err = recoverer.Exec(fmt.Sprintf("UPDATE leasecache_fence SET token = token + 1 WHERE cluster = '%s' AND shard = 3", info.ID))
				require.NoError(t, err)
				go func() {
					for end := time.Now().Add(time.Minute); w.Stats().Aborted == 0 && time.Now().Before(end); {
						time.Sleep(time.Millisecond)
					}
					_ = recoverer.Rollback()
				}()
				runs := 0
				require.NoError(t, w.Update(t.Context(), []string{inShard(5)}, write(func(ctx context.Context, tx sqlfence.ExecQuerier) error {
					runs++
					_, err := tx.ExecContext(ctx, fmt.Sprintf("UPDATE things SET n = %d WHERE k = 'a'", runs))
					require.NoError(t, err)
					return client.Announce(ctx, inShard(3))
				})))
				require.Equal(t, 2, runs)
				require.EqualValues(t, 1, w.Stats().Aborted)
				require.EqualValues(t, 2, number(t, s.db, "SELECT n FROM things WHERE k = 'a'"))
			})
		}
	})
}

// TestSchedule_H18c_ARecovererHasTheAdvisoryLock:
//
//	1: a recoverer has the advisory lock of a shard, and not yet its row. 2: W announces a key of that shard. It must not
//	lock the row, or a stream of such writers could keep the recoverer waiting.
func TestSchedule_H18c_ARecovererHasTheAdvisoryLock(t *testing.T) {
	onPostgres(t, func(t *testing.T, s *source) {
		w := newCache(t).client(t, s)
		info, err := w.Cluster(ctx(t))
		require.NoError(t, err)
		recoverer, err := s.db.Begin()
		require.NoError(t, err)
		defer func() { _ = recoverer.Rollback() }()
		_, err = recoverer.Exec("SELECT pg_advisory_xact_lock(hashtextextended($1, 0))", "leasecache_fence "+info.ID+" 3")
		require.NoError(t, err)
		announce := func(keys ...string) error {
			write := s.Write(func(ctx context.Context, _ sqlfence.Conn) error { return client.Announce(ctx, keys...) })
			return w.Update(t.Context(), nil, write, client.MayAnnounce(), client.WithAttempts(1))
		}
		require.NoError(t, announce(inShard(2), inShard(5)))
		for _, err := range []error{announce(inShard(3)), announce(inShard(2), inShard(3), inShard(5))} {
			require.True(t, client.IsConflict(err), "%v", err)
			require.ErrorContains(t, err, "a recoverer is waiting")
		}
	})
}

// TestAnnouncedKey: a reader gets the new value after an update that knew its key only inside the transaction.
func TestAnnouncedKey(t *testing.T) {
	onAll(t, func(t *testing.T, s *source, _ func(string) string) {
		cache := newCache(t)
		w, r := cache.client(t, s), cache.client(t, s)
		n := 0
		for name, write := range writers(s) {
			v, err := r.Get(ctx(t), "k", load(s))
			require.NoError(t, err)
			require.Equal(t, fmt.Sprint(n), string(v.Data))
			require.True(t, v.Cached)
			n++
			require.NoError(t, w.Update(t.Context(), nil, write(func(ctx context.Context, tx sqlfence.ExecQuerier) error {
				_, err := tx.ExecContext(ctx, fmt.Sprintf("UPDATE things SET n = %d WHERE k = 'a'", n))
				require.NoError(t, err)
				return client.Announce(ctx, "k")
			}), client.OnlyAnnounced()), name)
		}
		v, err := r.Get(ctx(t), "k", load(s))
		require.NoError(t, err)
		require.Equal(t, fmt.Sprint(n), string(v.Data))
	})
}

// A transaction manager commits a function without keys, also in an outage, and one with keys as usual.
func TestMayAnnounceWithEachFence(t *testing.T) {
	onAll(t, func(t *testing.T, s *source, _ func(string) string) {
		unreachable := func(context.Context, string) (net.Conn, error) { return nil, errors.New("the cache is away") }
		w, err := client.New(client.Options{Addr: "127.0.0.1:1", Dial: unreachable, Fencer: &s.Fence, Logger: slog.New(slog.DiscardHandler)})
		require.NoError(t, err)
		defer w.Close()
		for name, write := range writers(s) {
			before := number(t, s.db, "SELECT n FROM things WHERE k = 'a'")
			require.NoError(t, w.Update(t.Context(), nil, write(func(ctx context.Context, tx sqlfence.ExecQuerier) error {
				_, err := tx.ExecContext(ctx, "UPDATE things SET n = n + 1 WHERE k = 'a'")
				return err
			}), client.MayAnnounce()), name)
			require.Equal(t, before+1, number(t, s.db, "SELECT n FROM things WHERE k = 'a'"), name)
		}
	})
}

// Each loader of a fence has its own snapshot, so a write that fails leaves its values in the cache.
func TestSchedule_U20_LoadersOfAFenceKeepTheirHits(t *testing.T) {
	onAll(t, func(t *testing.T, s *source, _ func(string) string) {
		const statement = "SELECT n FROM things WHERE k = 'a'"
		read := func(ctx context.Context, tx sqlfence.Tx) (n int, err error) {
			err = tx.QueryRowContext(ctx, statement).Scan(&n)
			return n, err
		}
		loaders := map[string]func(context.Context, struct{}) (int, error){
			"Query": sqlfence.Query[struct{}](&s.Fence, statement, sqlfence.RowTo[int]),
			"Load":  sqlfence.Load(&s.Fence, func(ctx context.Context, tx sqlfence.Conn, _ struct{}) (int, error) { return read(ctx, tx) }),
			"Read": func(ctx context.Context, _ struct{}) (n int, _ error) {
				err := s.Read(ctx, func(tx sqlfence.Tx) (err error) {
					n, err = read(ctx, tx)
					return err
				})
				return n, err
			},
		}
		c, refused := newCache(t).client(t, s), errors.New("refused")
		for name, load := range loaders {
			values := typed.New(c, name, load)
			require.ErrorIs(t, c.Update(t.Context(), nil, s.Write(func(ctx context.Context, _ sqlfence.Conn) error {
				_, err := values.Get(ctx, struct{}{})
				return cmp.Or(err, refused)
			}), client.MayAnnounce()), refused, name)
			left, err := c.Peek(t.Context(), values.Key(struct{}{}))
			require.NoError(t, err)
			require.Equal(t, client.Hit, left.Status, name)
		}
	})
}

// The first writes of a new client announce their keys while they hold all connections, and the check of the fence needs one.
func TestFirstAnnouncementsWithAFullPool(t *testing.T) {
	onPostgres(t, func(t *testing.T, s *source) {
		const timeout, connections = 2 * time.Second, 2
		cache := newCache(t)
		cache.client(t, s) // installs the fence
		s.db.SetMaxOpenConns(connections)
		w := cache.Client(t, func(o *client.Options) { o.Fencer, o.Intent, o.RequestTimeout = &s.Fence, time.Minute, timeout })
		var begun sync.WaitGroup
		begun.Add(connections)
		var writes errgroup.Group
		for i := range connections {
			awaitOthers := sync.OnceFunc(func() {
				begun.Done()
				begun.Wait()
				time.Sleep(time.Duration(i) * timeout / 2) // so the check fails before the second write's own time is over
			})
			writes.Go(func() error {
				return w.Update(t.Context(), nil, s.Write(func(ctx context.Context, _ sqlfence.Conn) error {
					awaitOthers()
					return client.Announce(ctx, fmt.Sprint("k", i))
				}), client.MayAnnounce())
			})
		}
		require.NoError(t, writes.Wait())
	})
}
