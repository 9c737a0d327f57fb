package sqlfence_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlfence"
)

func TestErrorAfterOwnCommitIsNoRollback(t *testing.T) {
	onPostgres(t, func(t *testing.T, s *source) {
		require.NoError(t, s.Install(ctx(t), cluster, 4))
		for statements, rolledBack := range map[string]bool{"SELECT 1/0": true, "COMMIT; SELECT 1/0": false} {
			in, err := client.NewIntents(client.Intent{Key: "k", Token: 7, Cluster: cluster})
			require.NoError(t, err)
			err = s.InTx(ctx(t), in, func(tx sqlfence.Tx) error {
				_, err := tx.ExecContext(ctx(t), statements)
				return err
			})
			require.ErrorContains(t, err, "division by zero")
			require.Equal(t, rolledBack, client.IsRolledBack(err), statements)
		}
	})
}
