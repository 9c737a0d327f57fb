package sqlfence_test

import (
	"database/sql"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client/sqlfence"
	"github.com/leasecache/leasecache/internal/test/database"
)

func TestQueryForms(t *testing.T) {
	type named struct{ K string }
	type row struct {
		named
		Skipped bool `db:"-"`
		N       int
	}
	a, b := row{named: named{"a"}, N: 1}, row{named: named{"b"}, N: 2}
	onAll(t, func(t *testing.T, s *source, q func(string) string) {
		run(t, s.db, "CREATE TABLE item (k varchar(9), n int)", "INSERT INTO item VALUES ('a', 1), ('b', 2), ('k', 0)")
		one := sqlfence.Query[string](&s.Fence, q("SELECT k, n FROM item WHERE k = ?"), sqlfence.RowTo[row])
		got, err := one(ctx(t), "a")
		require.NoError(t, err)
		require.Equal(t, a, got)
		_, err = one(ctx(t), "none")
		require.ErrorIs(t, err, sql.ErrNoRows)

		list, err := sqlfence.QueryList[named](&s.Fence, q("SELECT k, n FROM item WHERE k < ? ORDER BY k"), sqlfence.RowTo[row])(ctx(t), named{"c"})
		require.NoError(t, err)
		require.Equal(t, []row{a, b}, list)

		total, err := sqlfence.Query[struct{}](&s.Fence, "SELECT count(*) FROM item", sqlfence.RowTo[sql.NullInt64])(ctx(t), struct{}{})
		require.NoError(t, err)
		require.EqualValues(t, 3, total.Int64)

		batch := sqlfence.QueryBatch(&s.Fence, q("SELECT k, n FROM item WHERE k in (?)"), sqlfence.RowTo[row], func(r row) string { return r.K })
		found, err := batch(ctx(t), []string{"a", "none", "b"})
		require.NoError(t, err)
		require.Equal(t, map[string]row{"a": a, "b": b}, found)

		_, err = sqlfence.Query[int](&s.Fence, q("UPDATE item SET n = ?"), sqlfence.RowTo[int])(ctx(t), 9)
		require.Error(t, err)
		require.Zero(t, number(t, s.db, "SELECT min(n) FROM item"), "a loader changes nothing")
	})
}

func TestLoadersReachOnlyThePrimary(t *testing.T) {
	if !database.Postgres.Wanted(t) {
		return
	}
	t.Parallel()
	const statement = "SELECT 10 + $1 + (current_setting('in_hot_standby') = 'on')::int"
	db := database.Postgres.New(t)
	dsn := func(addr string) string { return "postgres://postgres@" + addr + "/postgres?sslmode=disable" }
	replica := database.LaggingReplica(t)
	for name, load := range pgLoaders(t, dsn(replica), statement) {
		_, err := load(ctx(t), 0)
		require.ErrorIs(t, err, sqlfence.ErrReplica, name)
	}
	splitter := database.Pgpool(t, db.Addr, replica)
	const exec = "&default_query_exec_mode=exec"
	for name, c := range map[string]struct {
		proxy *database.Middle
		mode  string
	}{
		"Pgpool": {splitter, ""}, "Pgpool, unprepared": {splitter, exec}, "PgBouncer": {database.PgBouncer(t, db.Addr), exec},
	} {
		if c.proxy == nil {
			continue
		}
		t.Run(name, func(t *testing.T) {
			for name, load := range pgLoaders(t, dsn(c.proxy.Addr)+c.mode, statement) {
				if c.mode != "" && strings.HasPrefix(name, "postgres") { // lib/pq rejects that parameter
					continue
				}
				for range 3 { // also when the statements are prepared
					expectTen(t, map[string]loader{name: load})()
				}
			}
		})
	}
}
