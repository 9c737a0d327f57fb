package follow

import (
	"context"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/mapping"
)

// checkQueries returns an error if the query of a rule reads a table that its from lacks. To prepare a query, the server locks
// all its tables, also those behind views.
func (d *Database) checkQueries(ctx context.Context, conn *pgx.Conn, c *catalog) error {
	const locked = `SELECT c.oid, c.oid::regclass::text FROM pg_locks JOIN pg_class c ON c.oid = relation
		WHERE pid = pg_backend_pid() AND relkind IN ('r', 'p', 'f', 'm') AND relnamespace <> 'pg_catalog'::regnamespace ORDER BY 2`
	for _, s := range d.Sources {
		if s.Rule.Query == "" || s.Rule.Ignore {
			continue
		}
		err := pgx.BeginTxFunc(ctx, conn, pgx.TxOptions{AccessMode: pgx.ReadOnly}, func(tx pgx.Tx) error {
			n := 0
			if _, err := conn.PgConn().Prepare(ctx, "", s.Rule.SQL(func(string) string { n++; return fmt.Sprint("$", n) }), nil); err != nil {
				return fmt.Errorf("the query fails: %w", err)
			}
			var oid uint32
			var name string
			rows, _ := tx.Query(ctx, locked) // rows has the error
			_, err := pgx.ForEachRow(rows, []any{&oid, &name}, func() error {
				if !slices.ContainsFunc(c.sources[oid], func(other mapping.Typed) bool { return other.Rule == s.Rule }) {
					return refuse("the query reads %s, whose changes would be missed: add that table to from", name)
				}
				return nil
			})
			return err
		})
		if err != nil {
			return fmt.Errorf("%s: %w", s.Rule.Key, err)
		}
	}
	return nil
}
