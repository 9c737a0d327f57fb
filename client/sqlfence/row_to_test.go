package sqlfence_test

import (
	"database/sql"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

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
		"1, 2, 3",                   // no tag names a column
		"3 AS stock, 1, 2",          // one does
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
