package pgsql

import (
	"context"
	"fmt"
)

// Two schemas may each have a table of the fence, and search_path decides which one a program uses:
//
//	1: the role of writer W has its own schema, where W has installed the fence. 2: an administrator
//	without that schema installs it again, in public. 3: W checks its row, and stalls. 4: `leasectl
//	fence run` raises the row in public. 5: a reader reads v1 and fills it. 6: W commits v2.
//
// So nothing is installed or raised while another schema has rows of the same cluster, or rows that the
// user cannot read. Options.Schema says which table counts.
const others = `FROM pg_catalog.pg_class AS c WHERE relname = 'leasecache_fence' AND relkind IN ('r', 'p')
	AND relpersistence <> 't' AND oid IS DISTINCT FROM to_regclass('leasecache_fence')::oid`

// unlessOthers is a condition that is false if alone must decide.
func (s Schema) unlessOthers() string {
	if s != "" {
		return ""
	}
	return " AND NOT EXISTS (SELECT " + others + ")"
}

// alone returns an error if another schema may have rows of the cluster too.
func (s Schema) alone(ctx context.Context, run Session, cluster string) error {
	if s != "" {
		return nil
	}
	found, err := run.Query(ctx, `SELECT relnamespace::regnamespace::text, coalesce(quote_ident(current_schema()), 'none'),
		coalesce((SELECT relnamespace::regnamespace::text FROM pg_catalog.pg_class WHERE oid = to_regclass('leasecache_fence')::oid), '') `+others+` ORDER BY 1`)
	if err != nil {
		return err
	}
	for _, row := range found {
		other, current, own := row[0], row[1], row[2]
		if own == "" {
			return fmt.Errorf("schema %s has the table leasecache_fence, but the search_path of this database user leads to schema %s; set Options.Schema (leasectl: --schema) to the schema of the fence, in all programs", other, current)
		}
		rows, err := run.Query(ctx, fmt.Sprintf(`SELECT count(*) FROM (SELECT FROM %s.leasecache_fence WHERE cluster = %s LIMIT 1) AS r`, other, text(cluster)))
		if err != nil && State(err) != noRight {
			return err
		}
		if err != nil || rows[0][0] != "0" {
			return fmt.Errorf("the schemas %s and %s both have a table leasecache_fence, so a writer may check one table while a recoverer raises the other; set Options.Schema (leasectl: --schema) to the same schema in all programs, and drop the other table", own, other)
		}
	}
	return nil
}
