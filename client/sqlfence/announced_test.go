package sqlfence_test

import (
	"context"
	"database/sql"
	"fmt"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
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
