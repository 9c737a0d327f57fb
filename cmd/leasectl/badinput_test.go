package main

import (
	"context"
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlfence"
	"github.com/leasecache/leasecache/internal/test/process"
)

// The client uses a wrong fence, with the real server and real databases. The error says what
// to do, nothing is written, and readers always get the value in the database.
func TestBadInput_WrongFence(t *testing.T) {
	process.NeedsTime(t)
	onDatabases(t, func(t *testing.T, w *fencedWorld) {
		exec := func(q string) {
			t.Helper()
			_, err := w.db.Exec(q)
			require.NoError(t, err)
		}
		exec("CREATE TABLE thing (n integer NOT NULL)")
		exec("INSERT INTO thing VALUES (1)")
		c, err := client.New(client.Options{Addr: w.Listen, Fencer: w.fence})
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, c.Close()) })
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()

		write := func(in client.Intents) error {
			return w.fence.InTx(ctx, in, func(tx sqlfence.Tx) error {
				_, err := tx.ExecContext(ctx, "UPDATE thing SET n = n + 1")
				return err
			})
		}
		update := func() error {
			return c.Update(ctx, []string{"k"}, func(_ context.Context, in client.Intents) error { return write(in) })
		}
		requireRead := func(want string) {
			t.Helper()
			v, err := c.Get(ctx, "k", w.fence.Loader(func(ctx context.Context, tx sqlfence.Tx, _ string) (v client.Value, err error) {
				return v, tx.QueryRowContext(ctx, "SELECT n FROM thing").Scan(&v.Data)
			}))
			require.NoError(t, err)
			require.Equal(t, want, string(v.Data))
		}
		requireRejected := func(is error, text string) {
			t.Helper()
			requireRead("1")
			err := update()
			require.ErrorIs(t, err, is)
			require.ErrorContains(t, err, text)
			require.True(t, client.IsRolledBack(err))
			t.Log(err)
			requireRead("1")
		}
		requireRejected(sqlfence.ErrNotInstalled, "this cluster has no fence: run `leasectl fence install "+w.flags[0])
		require.NoError(t, w.fence.Install(ctx, "another", 4))
		requireRejected(sqlfence.ErrNotInstalled, "`leasectl fence install --retire another "+w.flags[0])

		// A key stays in doubt until a client can raise the fence.
		w.doubt("k")
		requireRead("1")
		require.Equal(t, "QU X", w.send("lg k"))
		requireRejected(sqlfence.ErrNotInstalled, "`leasectl fence install --retire another ")
		require.Equal(t, "QU X", w.send("lg k"))

		require.NoError(t, w.fence.Install(ctx, testCluster, 4))
		requireRead("1")
		exec("DELETE FROM leasecache_fence WHERE cluster = '" + testCluster + "'")
		requireRejected(sqlfence.ErrNotInstalled, "`leasectl fence install") // from the write, or from the check before it
		require.NoError(t, w.fence.Install(ctx, testCluster, 4))

		// Rows above every token of the cluster.
		for id := range uint32(4) {
			require.NoError(t, w.fence.Fence(ctx, testCluster, id, math.MaxInt64))
		}
		requireRejected(client.ErrFenced, "look whether the fence row is of this cluster")

		exec("DELETE FROM leasecache_fence")
		require.NoError(t, w.fence.Install(ctx, testCluster, 4))
		require.NoError(t, update())
		requireRead("2")
	})
}
