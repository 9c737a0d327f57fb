package sqlfence_test

import (
	"database/sql"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/client/clienttest"
	"github.com/leasecache/leasecache/client/sqlfence"
)

func rowOf[V any](t *testing.T, s *source, columns string) V {
	value, err := sqlfence.Query[struct{}](&s.Fence, "SELECT "+columns, sqlfence.RowTo[V])(ctx(t), struct{}{})
	require.NoError(t, err, columns)
	return value
}

func TestRowToObeysTags(t *testing.T) {
	s := newSQLite(t)
	type Product struct {
		ID    int
		Cents int `db:"cents,omitempty"`
		Stock int `db:"stock"`
	}
	want := Product{ID: 1, Cents: 2, Stock: 3}
	for _, columns := range []string{
		"1 AS id, 2 AS cents, 3 AS stock",
		"3 AS stock, 1 AS id, 2 AS cents",
		"3 AS STOCK, 2 AS Cents, 1",
		"1, 2, 3", // no tag names a column
		"3 AS stock, 1 AS id, 2",
		"1 AS cents, 2 AS cents, 3", // as in a join
	} {
		require.Equal(t, want, rowOf[Product](t, s, columns), columns)
	}
	require.Equal(t, &want, rowOf[*Product](t, s, "1, 3 AS stock, 2 AS cents"))
	require.Equal(t, &want, rowOf[struct{ *Product }](t, s, "1, 3 AS stock, 2 AS cents").Product)
	type joined struct {
		ID      int    `db:"id"`
		Name    string `db:"name"`
		OtherID int    `db:"id"`
	}
	require.Equal(t, joined{1, "a", 2}, rowOf[joined](t, s, "'a' AS name, 1 AS id, 2 AS id"))
	require.Nil(t, rowOf[*int](t, s, "NULL"))
}

func TestRowToCopiesRawBytes(t *testing.T) {
	type raw struct {
		Plain   sql.RawBytes
		Pointer *sql.RawBytes
		Null    sql.Null[sql.RawBytes]
	}
	onAll(t, func(t *testing.T, s *source, _ func(string) string) {
		rows, err := sqlfence.QueryList[struct{}](&s.Fence, "SELECT k, k, k FROM things ORDER BY k", sqlfence.RowTo[raw])(ctx(t), struct{}{})
		require.NoError(t, err)
		require.Nil(t, rowOf[raw](t, s, "NULL, NULL, NULL").Pointer)
		for i, want := range []string{"a a a", "b b b"} {
			require.Equal(t, want, fmt.Sprintf("%s %s %s", rows[i].Plain, *rows[i].Pointer, rows[i].Null.V))
		}
	})
}

func TestRowToDoesNotGuess(t *testing.T) {
	s := newSQLite(t)
	type book struct {
		ID         int `db:"book_id"`
		Name       string
		AuthorName string
	}
	for _, columns := range []string{
		"'Ann' AS author_name, 'Gardens' AS name, 1 AS book_id",
		"'Ann' AS author_name, upper('g') || 'ardens', 1 AS book_id",
		"1 AS id, 'Gardens' AS title, 'Ann' AS name", // as in a join
	} {
		require.Equal(t, book{1, "Gardens", "Ann"}, rowOf[book](t, s, columns), columns)
	}
	for columns, cure := range map[string]string{
		"1 AS book_id, 'Ann' AS author_name, 'Gardens' AS name": "select them in the order of the fields",
		"1, 'Ann' AS AuthorName, 'Gardens' AS name":             "select them in the order of the fields",
		"'Gardens' AS title, 'Ann' AS writer, 1 AS book_id":     "give each an AS",
	} {
		_, err := sqlfence.Query[struct{}](&s.Fence, "SELECT "+columns, sqlfence.RowTo[book])(ctx(t), struct{}{})
		require.ErrorIs(t, err, client.ErrInvalid, columns)
		require.ErrorContains(t, err, cure, columns)
	}
}

// touchy panics at a NULL and at a text.
type touchy struct{ N int64 }

func (v *touchy) Scan(source any) error {
	v.N = source.(int64)
	return nil
}

func TestAScannerThatPanicsCostsNoConnection(t *testing.T) {
	s := newSQLite(t)
	s.db.SetMaxOpenConns(1)
	type row struct {
		Plain   touchy
		Pointer *touchy
		Null    sql.Null[touchy]
	}
	for _, columns := range []string{"NULL, 1, 1", "1, 'a', 1", "1, 1, 'a'"} {
		_, err := sqlfence.Query[struct{}](&s.Fence, "SELECT "+columns, sqlfence.RowTo[row])(ctx(t), struct{}{})
		require.ErrorIs(t, err, cache.ErrPanic, columns)
	}
	require.Equal(t, row{Plain: touchy{1}}, rowOf[row](t, s, "1, NULL, NULL"))
	require.Equal(t, &touchy{2}, rowOf[row](t, s, "1, 2, 3").Pointer)
}

func TestAReleaseChangesItsStatement(t *testing.T) {
	s, server := newSQLite(t), clienttest.Start(t)
	query := func(statement string) *cache.Cache[int, int] {
		return cache.New(server.Client(client.Options{}), "number", sqlfence.Query[int](&s.Fence, statement, sqlfence.RowTo[int]))
	}
	const statement = "SELECT id FROM (SELECT 7 AS id) WHERE id "
	_, err := query(statement+"= $1").Get(ctx(t), 7)
	require.NoError(t, err)

	c := server.Client(client.Options{})
	_, err = cache.NewBatch(c, "number", sqlfence.QueryBatch(&s.Fence, statement+"IN ($1) -- many", sqlfence.RowTo[int], func(id int) int { return id })).Get(ctx(t), 7)
	require.NoError(t, err)
	require.Zero(t, c.Stats().Loads, "that is the same statement")

	_, err = query(statement+"= $1 AND id < 5").Get(ctx(t), 7)
	require.ErrorIs(t, err, cache.ErrNotFound)
}
