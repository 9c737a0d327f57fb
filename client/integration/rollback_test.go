package integration

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlfence"
)

// TestRolledBackWriteKeepsValue: the writer's transaction was rolled back for certain, and the caller has promised
// that the write is atomic, so readers need not load the value again.
func TestRolledBackWriteKeepsValue(t *testing.T) {
	t.Parallel()
	_, s, c := newSoldShop(t)
	_, cached := get(t, c, product(0), s.load)
	require.True(t, cached)
	soldOut := errors.New("sold out")
	err := c.Update(testCtx(t), []string{product(0)}, func(ctx context.Context, in client.Intents) error {
		return s.fence.InTx(ctx, in, func(tx sqlfence.Tx) error {
			_, err := tx.ExecContext(ctx, "UPDATE product SET version = 2 WHERE id = 0")
			require.NoError(t, err)
			return soldOut
		})
	}, client.RestoreAssumingAtomicWrite())
	require.ErrorIs(t, err, soldOut)
	v, cached := get(t, c, product(0), fail)
	require.Equal(t, "1", v)
	require.True(t, cached)
}
