package sqlfence_test

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlfence"
	"github.com/leasecache/leasecache/internal/test/database"
)

var errSoldOut = errors.New("sold out")

// failedUpdate caches the row a under the key k, and runs an update that must fail. Afterwards a reader must get what the
// database has. It returns the error, and by how much the row has grown.
func failedUpdate(t *testing.T, s *source, keys []string, write client.WriteFunc, options ...client.UpdateOption) (grown int64, err error) {
	t.Helper()
	const row = "SELECT n FROM things WHERE k = 'a'"
	c := newCache(t).client(t, s)
	v, err := c.Get(ctx(t), "k", load(s))
	require.NoError(t, err)
	require.True(t, v.Cached)
	before := number(t, s.db, row)

	failure := c.Update(ctx(t), keys, write, options...)
	require.Error(t, failure)
	v, err = c.Get(ctx(t), "k", load(s))
	require.NoError(t, err)
	after := number(t, s.db, row)
	require.Equal(t, fmt.Sprint(after), string(v.Data), "after %v", failure)
	return after - before, failure
}

func requireUnknown(t *testing.T, err error) {
	t.Helper()
	require.False(t, client.IsRolledBack(err), "%v", err)
	require.ErrorAs(t, err, new(*client.OutcomeUnknownError))
}

// TestSchedule_U3_WriteOutsideTransaction: the function uses the pool by mistake, and then fails. No fence can notice that.
func TestSchedule_U3_WriteOutsideTransaction(t *testing.T) {
	onServers(t, func(t *testing.T, s *source, _ func(string) string) {
		for name, writer := range writers(s) {
			for _, keys := range [][]string{{"k"}, {"other"}} { // with other, k is only announced
				grown, err := failedUpdate(t, s, keys, writer(func(ctx context.Context, _ sqlfence.ExecQuerier) error {
					return errors.Join(add(ctx, s.db), client.Announce(ctx, "k"), errSoldOut)
				}))
				require.ErrorIs(t, err, errSoldOut, name)
				require.EqualValues(t, 1, grown, name)
			}
		}
	})
}

// TestSchedule_U3_SecondTransactionFails, also by a conflict, after which Update must not repeat the first.
func TestSchedule_U3_SecondTransactionFails(t *testing.T) {
	onAll(t, func(t *testing.T, s *source, _ func(string) string) {
		for name, writer := range writers(s) {
			for _, second := range []error{errSoldOut, client.Conflict(errSoldOut)} {
				grown, err := failedUpdate(t, s, []string{"k"}, func(ctx context.Context, in client.Intents) error {
					require.NoError(t, writer(add)(ctx, in))
					return writer(func(context.Context, sqlfence.ExecQuerier) error { return second })(ctx, in)
				}, client.RestoreAssumingAtomicWrite())
				requireUnknown(t, err)
				require.ErrorIs(t, err, errSoldOut, name)
				require.EqualValues(t, 1, grown, name)
			}
		}
	})
}

// TestConflictAfterOwnCommitIsNotRetried: the function's mark does not explain why its transaction is over.
func TestConflictAfterOwnCommitIsNotRetried(t *testing.T) {
	onAll(t, func(t *testing.T, s *source, _ func(string) string) {
		for name, writer := range writers(s) {
			grown, err := failedUpdate(t, s, []string{"k"}, writer(func(ctx context.Context, tx sqlfence.ExecQuerier) error {
				require.NoError(t, add(ctx, tx))
				_, err := tx.ExecContext(ctx, "COMMIT")
				require.NoError(t, err)
				return client.Conflict(errSoldOut)
			}))
			requireUnknown(t, err)
			require.EqualValues(t, 1, grown, name)
		}
	})
}

// TestSchedule_U3_FatalErrorOfCommit, even if Options.RolledBack says otherwise.
func TestSchedule_U3_FatalErrorOfCommit(t *testing.T) {
	onPostgres(t, func(t *testing.T, s *source) {
		s.withThings(t)
		s.Fence = *s.fence(sqlfence.Options{RolledBack: func(err error) bool {
			return errors.As(err, new(interface{ SQLState() string }))
		}})
		for _, fatal := range database.FatalCommits {
			if number(t, s.db, "SHOW server_version_num") < int64(fatal.Since) {
				t.Logf("this PostgreSQL has no %s", fatal.Name)
				continue
			}
			run(t, s.db, fatal.Setup...)
			for name, writer := range writers(s) {
				grown, err := failedUpdate(t, s, []string{"k"}, writer(func(ctx context.Context, tx sqlfence.ExecQuerier) error {
					_, err := tx.ExecContext(ctx, fatal.Write)
					return errors.Join(err, add(ctx, tx))
				}), client.RestoreAssumingAtomicWrite())
				t.Logf("%s, %s: committed: %t: %v", fatal.Name, name, grown > 0, err)
				requireUnknown(t, err)
			}
		}
	})
}
