package sqlfence_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlfence"
	"github.com/leasecache/leasecache/internal/test/database"
	"github.com/leasecache/leasecache/internal/test/testnode"
)

// TestRestoredCopyIsNoticed: staging has the rows of production's fence, and so its identity.
func TestRestoredCopyIsNoticed(t *testing.T) {
	onPostgres(t, func(t *testing.T, production *source) {
		db := open(t, "pgx", database.Postgres.New(t).DSN(""))
		staging := newSource(t, db, func(o sqlfence.Options) *sqlfence.Fence { return sqlfence.Postgres(db, o) })
		node := testnode.Start(t)
		read := func(s *source, value string) client.Value {
			c := node.Client(t, func(o *client.Options) { o.Fencer = &s.Fence })
			info, err := c.Cluster(ctx(t))
			require.NoError(t, err)
			require.NoError(t, s.Install(ctx(t), info.ID, info.Shards))
			run(t, s.db, "UPDATE leasecache_fence SET token = 7 WHERE cluster = '(database)'")
			v, err := c.Get(ctx(t), "k", func(context.Context, string) (client.Value, error) { return client.Value{Data: []byte(value)}, nil })
			require.NoError(t, err)
			return v
		}
		require.True(t, read(staging, "staging").Cached)
		require.Equal(t, client.Value{Data: []byte("production")}, read(production, "production"))
		require.Equal(t, "staging", string(read(staging, "not loaded").Data))
	})
}
