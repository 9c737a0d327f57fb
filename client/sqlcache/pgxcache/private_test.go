package pgxcache

import (
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/database"
)

// These tests fail if a new pgx has other private fields.

func TestPreparedStatementsAreFound(t *testing.T) {
	dsn, ok := database.Postgres.DSN(t)
	if !ok {
		t.SkipNow()
	}
	pool, err := pgxpool.New(t.Context(), dsn+"&pool_max_conns=1")
	require.NoError(t, err)
	defer pool.Close()
	require.NoError(t, pool.AcquireFunc(t.Context(), func(conn *pgxpool.Conn) error {
		_, err := conn.Conn().Prepare(t.Context(), "one", "SELECT 1")
		require.Equal(t, []string{"SELECT 1", "two"}, []string{preparedText(conn.Conn(), "one"), preparedText(conn.Conn(), "two")})
		return err
	}))
}

func TestTheTransactionOfABatchIsFound(t *testing.T) {
	var batch pgx.Batch
	_, beginsTx := txOptionsOf(&batch)
	require.False(t, beginsTx)
	batch.BeginTx(pgx.TxOptions{CommitQuery: "END"})
	commitQuery, beginsTx := txOptionsOf(&batch)
	require.Equal(t, []any{"END", true}, []any{commitQuery, beginsTx})
}

func TestEachChangeOfATypeMapIsFound(t *testing.T) {
	_, areDefault := describeTypes(pgtype.NewMap())
	require.True(t, areDefault)
	texts := make(map[string]bool)
	changes := []func(*pgtype.Map){
		func(m *pgtype.Map) {
			m.RegisterType(&pgtype.Type{Name: "mood", OID: 20000, Codec: new(pgtype.EnumCodec)})
		},
		func(m *pgtype.Map) {
			m.RegisterType(&pgtype.Type{Name: "mood", OID: 20000, Codec: pgtype.ByteaCodec{}})
		},
		func(m *pgtype.Map) { m.RegisterDefaultPgType(uint8(0), "text") },
		func(m *pgtype.Map) { m.TryWrapScanPlanFuncs = m.TryWrapScanPlanFuncs[1:] },
	}
	for range 2 {
		for _, change := range changes {
			m := pgtype.NewMap()
			change(m)
			text, areDefault := describeTypes(m)
			require.False(t, areDefault)
			texts[text] = true
		}
	}
	require.Len(t, texts, len(changes))
}
