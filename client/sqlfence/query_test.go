package sqlfence_test

import (
	"crypto/rand"
	"database/sql"
	"fmt"
	"io"
	"log"
	"os"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client/sqlfence"
	"github.com/leasecache/leasecache/client/sqlfence/pgxfence"
	"github.com/leasecache/leasecache/internal/test/database"
	"github.com/leasecache/leasecache/internal/test/process"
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

func TestQueryRefusesWrites(t *testing.T) {
	onAll(t, func(t *testing.T, s *source, q func(string) string) {
		run(t, s.db, "CREATE TABLE tag (name varchar(9))")
		for _, statement := range []string{
			"/* get or create */ INSERT INTO tag VALUES (?) RETURNING name",
			"WITH old AS (SELECT 'x' AS name) DELETE FROM tag WHERE name = ? RETURNING name",
		} {
			_, err := sqlfence.Query[string](&s.Fence, q(statement), sqlfence.RowTo[string])(ctx(t), "red")
			require.Regexp(t, "must only read|read-only", err, statement)
		}
		name, err := sqlfence.Query[string](&s.Fence, q("SELECT (replace(?, 'UPDATE', 'a')) -- INSERT"), sqlfence.RowTo[string])(ctx(t), "red")
		require.NoError(t, err)
		require.Equal(t, "red", name)
	})
}

func TestRoutinesRunOnceAndAreRolledBack(t *testing.T) {
	onMySQL(t, func(t *testing.T, s *source) {
		s.db.SetMaxOpenConns(1)
		run(t, s.db,
			`CREATE FUNCTION created(wanted text) RETURNS int DETERMINISTIC BEGIN
				IF wanted <> 'a' THEN INSERT INTO things VALUES (wanted, 0); END IF; RETURN 0; END`,
			`CREATE PROCEDURE creates(wanted text) BEGIN SET @calls = coalesce(@calls, 0) + 1;
				IF wanted <> 'a' THEN INSERT INTO things VALUES (wanted, 0); END IF; SELECT 0; END`)
		for statement, warnings := range map[string]int{
			"SELECT created(?)": 1,
			"CALL creates(?)":   0,
			"SELECT n FROM things WHERE k <= ? FOR UPDATE": 0,
		} {
			mark := rand.Text()
			load := sqlfence.Query[string](&s.Fence, statement+" -- "+mark, sqlfence.RowTo[int])
			for _, id := range []string{"a", "new"} {
				_, err := load(ctx(t), id)
				require.NoError(t, err, statement)
			}
			require.Equal(t, warnings, strings.Count(defaultLog.String(), mark), statement)
		}
		require.EqualValues(t, 2, number(t, s.db, "SELECT @calls"))
		require.Zero(t, number(t, s.db, "SELECT count(*) FROM things WHERE k = 'new'"))
	})
}

// defaultLog has what slog's default logger has written.
var defaultLog process.Output

func init() { log.SetOutput(io.MultiWriter(os.Stderr, &defaultLog)) }

func TestAnIDThatEmbedsItsValue(t *testing.T) {
	type id struct {
		N int
		sql.NullString
	}
	onAll(t, func(t *testing.T, s *source, q func(string) string) {
		for _, statement := range []string{"SELECT k FROM things WHERE k = ?", "SELECT k FROM things WHERE n = ? AND k = ?"} {
			k, err := sqlfence.Query[id](&s.Fence, q(statement), sqlfence.RowTo[string])(ctx(t), id{0, sql.NullString{String: "a", Valid: true}})
			require.NoError(t, err, statement)
			require.Equal(t, "a", k)
		}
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
		t.Run(name+", shared trips", func(t *testing.T) {
			fence := pgxfence.New(openPool(t, dsn(c.proxy.Addr)+c.mode+"&pool_max_conns=1"), sqlfence.Options{})
			load := pgxfence.Query[int](fence, statement, pgx.RowTo[int64])
			crowd := make(map[string]loader)
			for i := range 50 {
				crowd[fmt.Sprint("load ", i)] = load
			}
			for range 3 {
				expectTen(t, crowd)()
			}
		})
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
