package sqlfence_test

import (
	"context"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlfence"
	"github.com/leasecache/leasecache/client/sqlfence/pgxfence"
)

// batchOf counts the rows that its loader converts.
func batchOf[K comparable](w way, pattern string, scans *int) func(context.Context, []K) (map[K]lenientRow[K], error) {
	_, conditions := w.conditions()
	statement := strings.Replace(pattern, "@", conditions[0], 1)
	if w.native != nil {
		return pgxfence.QueryBatch(w.native, statement, counting(pgx.RowToStructByPos[lenientRow[K]], scans), lenientRow[K].id)
	}
	return sqlfence.QueryBatch(w.fence, statement, counting(sqlfence.RowTo[lenientRow[K]], scans), lenientRow[K].id)
}

func counting[R, V any](scan func(R) (V, error), scans *int) func(R) (V, error) {
	return func(row R) (V, error) {
		*scans++
		return scan(row)
	}
}

// compareFurtherRows has statements that also return the rows of other ids. Only the first two ids exist. For a missing
// one, such rows could also be its own under a wrong id.
func compareFurtherRows[K comparable](t *testing.T, w way, column string, ids []K) {
	exact := "SELECT " + column + ", note FROM entry WHERE " + column + " @ AND version = 1"
	want, err := batchOf[K](w, exact, new(int))(ctx(t), ids)
	require.NoError(t, err)
	require.Len(t, want, 2)
	for _, statement := range []string{
		exact + " OR id = 1 ORDER BY id",
		"WITH RECURSIVE up AS (SELECT * FROM entry WHERE " + column + " @ UNION SELECT e.* FROM entry e JOIN up ON e.id = up.id - 3) " +
			"SELECT " + column + ", note FROM up WHERE version = 1 ORDER BY id",
	} {
		load, ids := batchOf[K](w, statement, new(int)), ids
		if strings.Contains(statement, "OR id = 1") && len(ids) > 2 {
			_, err := load(ctx(t), ids)
			require.ErrorContains(t, err, "only rows of other ids")
			ids = ids[:2]
		}
		together, err := load(ctx(t), ids)
		require.NoError(t, err, statement)
		require.Equal(t, want, together, statement)
		alone := make(map[K]lenientRow[K])
		for _, id := range ids {
			found, err := load(ctx(t), []K{id})
			require.NoError(t, err, statement)
			maps.Copy(alone, found)
		}
		require.Equal(t, want, alone, statement)
	}
}

func compareWrongColumns(t *testing.T, w way) {
	for _, columns := range []string{"id", "*"} {
		scans := 0
		_, err := batchOf[int](w, "SELECT "+columns+" FROM entry WHERE id @", &scans)(ctx(t), []int{1, 2, 3, 4, 5})
		require.Error(t, err)
		require.Equal(t, 1, scans, "as with the driver, the first row fails the batch: %v", err)
	}
}

// agree compares RowTo with a Scan into the given targets.
func agree[V any](t *testing.T, w way, statement string, targets func(*V) []any) {
	var want V
	require.NoError(t, w.db.QueryRowContext(ctx(t), statement).Scan(targets(&want)...), statement)
	got, err := sqlfence.Query[struct{}](w.fence, statement, sqlfence.RowTo[V])(ctx(t), struct{}{})
	require.NoError(t, err, statement)
	require.Equal(t, want, got, statement)
}

func compareRowTo(t *testing.T, w way) {
	type joined struct {
		ID         int `db:"entry_id"`
		Note, Mail string
	}
	const from = " FROM entry e JOIN entry f ON f.id = e.id + 1 AND f.version = e.version WHERE e.id = 1 AND e.version = 0"
	agree(t, w, "SELECT e.id, COALESCE(e.note, ''), f.note"+from, func(v *joined) []any { return []any{&v.ID, &v.Note, &v.Mail} })
	agree(t, w, "SELECT f.mail, e.note, e.id AS entry_id"+from, func(v *joined) []any { return []any{&v.Mail, &v.Note, &v.ID} })
	switch w.database {
	case "postgres":
		type date time.Time
		agree(t, w, "SELECT date '2027-01-02'", func(v *date) []any { return []any{v} })
		agree(t, w, "SELECT date '2027-01-02'", func(v **date) []any { return []any{v} })
		agree(t, w, "SELECT NULL::date", func(v **date) []any { return []any{v} })
	case "mysql":
		run(t, w.db,
			`CREATE PROCEDURE report() BEGIN CREATE TEMPORARY TABLE found AS SELECT max(id) FROM entry;
				SELECT * FROM found; DROP TEMPORARY TABLE found; END`,
			`CREATE FUNCTION careful() RETURNS int DETERMINISTIC BEGIN
				DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN INSERT INTO things VALUES ('error', 0); RETURN -1; END;
				RETURN (SELECT max(id) FROM entry); END`)
		agree(t, w, "CALL report()", func(v *int) []any { return []any{v} })
		agree(t, w, "SELECT careful()", func(v *int) []any { return []any{v} })
	}
}

func TestABatchWithoutItsIDFails(t *testing.T) {
	type row struct {
		ID    int `db:"-"`
		Price int
	}
	load := sqlfence.QueryBatch(&newSQLite(t).Fence, "SELECT 100 FROM (SELECT 1 AS id UNION SELECT 2) WHERE id IN ($1)", sqlfence.RowTo[row],
		func(r row) int { return r.ID })
	_, err := load(ctx(t), []int{1, 2})
	require.ErrorIs(t, err, client.ErrInvalid)
	require.ErrorContains(t, err, "select the id")
	found, err := load(ctx(t), []int{3, 4})
	require.NoError(t, err)
	require.Empty(t, found)
}
