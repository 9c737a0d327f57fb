package connector

import (
	"database/sql/driver"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"
	"github.com/stretchr/testify/require"
)

func TestPgxIsFoundInsideWrappers(t *testing.T) {
	type traced struct{ driver.Connector }
	require.True(t, takesFromPool(&traced{stdlib.GetPoolConnector(new(pgxpool.Pool))}))
	require.False(t, takesFromPool(&traced{stdlib.GetConnector(pgx.ConnConfig{})}))
	require.False(t, hasResetHook(struct{ driver.Conn }{new(stdlib.Conn)}))
}
