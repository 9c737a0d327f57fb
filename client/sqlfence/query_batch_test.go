package sqlfence_test

import (
	"context"
	"database/sql"
	"fmt"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/client/clienttest"
	"github.com/leasecache/leasecache/client/sqlfence"
	"github.com/leasecache/leasecache/client/sqlfence/pgxfence"
	"github.com/leasecache/leasecache/internal/test/database"
)

func itself[K any](id K) K { return id }

func TestABatchNeedsAListOrAnArray(t *testing.T) {
	dsn, ok := database.Postgres.DSN(t)
	if !ok {
		return
	}
	db := open(t, "pgx", dsn+"&default_query_exec_mode=exec")
	run(t, db, "CREATE TABLE item AS SELECT 'a' AS name UNION SELECT 'b'",
		"CREATE FUNCTION one(text) RETURNS SETOF text LANGUAGE sql AS 'SELECT name FROM item WHERE name = $1'",
		"CREATE FUNCTION many(text[]) RETURNS SETOF text LANGUAGE sql AS 'SELECT name FROM item WHERE name = ANY($1)'")
	fence := sqlfence.Postgres(db, sqlfence.Options{})
	native := pgxfence.New(openPool(t, dsn+"&default_query_exec_mode=exec"), sqlfence.Options{})
	for statement, servedBy := range map[string]string{
		"SELECT * FROM many($1);":                             "sqlfence, pgxfence",
		"SELECT name FROM item WHERE ARRAY[name] && $1 -- ok": "sqlfence, pgxfence",
		"SELECT name FROM item WHERE name IN (lower($1))":     "sqlfence",
		"SELECT * FROM one($1)":                               "",
		"SELECT name FROM item WHERE name = $1":               "",
		"SELECT name FROM item WHERE name = ANY(ARRAY[$1])":   "",
	} {
		for name, load := range map[string]func(context.Context, []string) (map[string]string, error){
			"sqlfence": sqlfence.QueryBatch(fence, statement, sqlfence.RowTo[string], itself),
			"pgxfence": pgxfence.QueryBatch(native, statement, pgx.RowTo[string], itself),
		} {
			found, err := load(ctx(t), []string{"a", "b", "c"})
			if strings.Contains(servedBy, name) {
				require.NoError(t, err, "%s: %s", name, statement)
				require.Len(t, found, 2)
			} else {
				require.ErrorIs(t, err, client.ErrInvalid, "%s: %s", name, statement)
				require.ErrorContains(t, err, "ANY($1)")
			}
		}
	}
}

func TestAFunctionAroundABatchFinishesEachRow(t *testing.T) {
	s := newSQLite(t)
	run(t, s.db, "CREATE TABLE item (id int)", "INSERT INTO item VALUES (1), (2), (3)")
	scan := func(row *sql.Rows) (int, error) {
		id, err := sqlfence.RowTo[int](row)
		if id == 2 {
			panic("an unlucky row")
		}
		return id, err
	}
	batch := sqlfence.QueryBatch(&s.Fence, "SELECT id FROM item WHERE id IN ($1)", scan, itself)
	rows := cache.NewBatch(clienttest.Start(t).Client(client.Options{}), "row", func(ctx context.Context, ids []int) (map[int]int, error) {
		found, err := batch(ctx, ids)
		if err != nil {
			return found, fmt.Errorf("rows: %w", err)
		}
		for id := range found {
			found[id] *= 10
		}
		return found, nil
	})
	found, err := rows.GetMany(ctx(t), []int{1, 2, 3, 4})
	require.ErrorIs(t, err, cache.ErrPanic)
	require.Equal(t, map[int]int{1: 10, 3: 30}, found)
}
