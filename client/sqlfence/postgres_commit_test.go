package sqlfence_test

import (
	"context"
	"database/sql"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlfence"
)

// TestErrorAfterOwnCommitIsNoRollback: after a rollback, the caller would repeat the write.
func TestErrorAfterOwnCommitIsNoRollback(t *testing.T) {
	onPostgres(t, func(t *testing.T, s *source) {
		require.NoError(t, s.Install(ctx(t), cluster, 4))
		for name, writer := range writers(s) {
			for first, rolledBack := range map[string]bool{"SELECT 1": true, "COMMIT": false} {
				check := func(c context.Context, want string, then statements) {
					in := intents(t, 3, 10)
					err := writer(func(ctx context.Context, tx sqlfence.ExecQuerier) error {
						_, err := tx.ExecContext(ctx, first)
						require.NoError(t, err)
						return then(ctx, tx)
					})(c, in)
					require.ErrorContains(t, err, want)
					require.Equal(t, rolledBack, client.IsRolledBack(err), "%s, %s: %v", name, first, err)
					require.Equal(t, !rolledBack, in.OutcomeUnknown(), "%s, %s: %v", name, first, err)
				}
				check(ctx(t), "division by zero", func(ctx context.Context, tx sqlfence.ExecQuerier) error {
					_, err := tx.ExecContext(ctx, "SELECT 1/0")
					return err
				})
				check(ctx(t), "sold out", func(context.Context, sqlfence.ExecQuerier) error {
					return client.Conflict(errors.New("sold out"))
				})
				if name != "WriteVia" || rolledBack { // its transaction ends with the context, and then tells nothing
					c, cancel := context.WithCancel(ctx(t))
					check(c, "context canceled", func(context.Context, sqlfence.ExecQuerier) error { cancel(); return nil })
				}
			}
		}
	})
}

// TestErrorAfterMethodCommitIsNoRollback: the function of WriteTx has a transaction with a method Commit.
func TestErrorAfterMethodCommitIsNoRollback(t *testing.T) {
	onAll(t, func(t *testing.T, s *source, _ func(string) string) {
		err := sqlfence.WriteTx(&s.Fence, s.db.BeginTx, func(ctx context.Context, tx *sql.Tx) error {
			require.NoError(t, add(ctx, tx))
			require.NoError(t, tx.Commit())
			return errors.New("cannot send the mail")
		})(ctx(t), intents(t, 3, 10))
		require.ErrorContains(t, err, "cannot send the mail")
		require.False(t, client.IsRolledBack(err))
	})
}
