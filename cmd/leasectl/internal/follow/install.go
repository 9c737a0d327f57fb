package follow

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/mapping"
	"github.com/leasecache/leasecache/server/admin/api"
)

// Plan has the statements that install or uninstall a mapping. Making it changes nothing.
type Plan struct {
	Statements []string
	Notes      []string    // for the operator
	Mapping    api.Mapping // for the cluster

	conn     *pgx.Conn
	writable []string // tables that must still accept writes afterwards
}

// formerIdentity is a replica identity that an installation has replaced by FULL. The publication's comment lists them.
type formerIdentity struct {
	Schema string `json:"schema"`
	Table  string `json:"table"`
	Index  string `json:"index,omitempty"` // empty: the default
}

func (p *publication) formerIdentities() (list []formerIdentity) {
	_ = json.Unmarshal([]byte(p.comment), &list) // under another comment the identities stay FULL
	return list
}

// PlanInstall checks the server and the tables. Close the plan.
func (d *Database) PlanInstall(ctx context.Context) (*Plan, error) { return d.plan(ctx, d.install) }

// PlanUninstall needs only the namespace, so it also works after tables are dropped. Close the plan.
func (d *Database) PlanUninstall(ctx context.Context) (*Plan, error) { return d.plan(ctx, d.uninstall) }

func (d *Database) plan(ctx context.Context, fill func(context.Context, *Plan) error) (*Plan, error) {
	conn, err := d.connect(ctx)
	if err != nil {
		return nil, err
	}
	p := &Plan{conn: conn}
	if p.Mapping, err = d.describe(ctx, conn); err == nil {
		err = fill(ctx, p)
	}
	if err != nil {
		p.Close()
		return nil, err
	}
	return p, nil
}

// Close ends the connection.
func (p *Plan) Close() { hangUp(p.conn.PgConn()) }

func (p *Plan) add(format string, args ...any) {
	if s := fmt.Sprintf(format, args...); !slices.Contains(p.Statements, s) {
		p.Statements = append(p.Statements, s)
	}
}

func (d *Database) install(ctx context.Context, p *Plan) error {
	c, err := d.readCatalog(ctx, p.conn)
	if err != nil {
		return err
	}
	former := c.publication.formerIdentities()
	known := len(former)
	members := make(map[uint32]string)
	for _, t := range c.tables {
		if err := t.check(); err != nil {
			return err
		}
		for i, r := range t.relations {
			if i == 0 || !r.Partition {
				members[r.OID] = "ONLY " + r.sql()
			}
			replaced, err := p.planIdentity(t, &r)
			if err != nil {
				return err
			}
			former = append(former, replaced...)
		}
	}
	name, tables := d.Publication(), strings.Join(slices.Sorted(maps.Values(members)), ", ")
	options := "publish = 'insert, update, delete, truncate', publish_via_partition_root = false"
	if majorVersion(p.conn) >= 18 {
		options += ", publish_generated_columns = stored" // otherwise a table with such a column and identity FULL rejects updates
	}
	if !c.publication.exists {
		p.add("CREATE PUBLICATION %s FOR TABLE %s WITH (%s)", name, tables, options)
	} else if !c.publication.complete || !slices.Equal(c.publication.tables, slices.Sorted(maps.Keys(members))) {
		p.add("ALTER PUBLICATION %s SET TABLE %s", name, tables)
		p.add("ALTER PUBLICATION %s SET (%s)", name, options)
	}
	if len(former) > known {
		text, _ := json.Marshal(former) // only strings
		p.add("COMMENT ON PUBLICATION %s IS $$%s$$", name, strings.ReplaceAll(string(text), "$", `\u0024`))
	}
	if err := p.noteUnlimitedLog(ctx); err != nil {
		return err
	}
	return d.checkQueries(ctx, p.conn, c)
}

// noteUnlimitedLog warns of what no follower can prevent: every slot keeps the log since the oldest open write transaction.
func (p *Plan) noteUnlimitedLog(ctx context.Context) error {
	var limit string
	err := p.conn.QueryRow(ctx, "SHOW max_slot_wal_keep_size").Scan(&limit)
	if limit == "-1" {
		p.Notes = append(p.Notes, "while a follower runs, a forgotten write transaction keeps the database's log on disk: limit that with max_slot_wal_keep_size")
	}
	return err
}

// planIdentity makes a table or partition log the old values that its keys need.
func (p *Plan) planIdentity(t *table, r *relation) (replaced []formerIdentity, err error) {
	switch {
	case !r.hasRows():
		if r.Index == "" && r.Identity == "d" {
			p.Notes = append(p.Notes, fmt.Sprintf("%s has no primary key: a new partition rejects UPDATE and DELETE until it has a replica identity", r))
		}
		return nil, nil
	case r.Index == "" && r.Identity != "f":
		return nil, refuse("%s has no replica identity, so it would reject UPDATE and DELETE once it is published: add a primary key, or run `ALTER TABLE %s REPLICA IDENTITY FULL`", r, r.sql())
	}
	if p.writable = append(p.writable, r.sql()); t.logsOldValues(r) {
		return nil, nil
	}
	p.add("ALTER TABLE %s REPLICA IDENTITY FULL", r.sql())
	was := formerIdentity{Schema: r.Schema, Table: r.Name}
	if r.Identity == "i" {
		was.Index = r.Index
	}
	return []formerIdentity{was}, nil
}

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
				if !slices.ContainsFunc(c.sources[oid], func(other *mapping.Source) bool { return other.Rule == s.Rule }) {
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

func (d *Database) uninstall(ctx context.Context, p *Plan) error {
	p.Mapping = api.Mapping{Namespace: d.Namespace, Database: p.Mapping.Database}
	own, err := d.readPublication(ctx, p.conn)
	if !own.exists {
		return err
	}
	p.add("DROP PUBLICATION %s", d.Publication())
	const restorable = `SELECT ($3 = '' OR EXISTS (SELECT FROM pg_indexes WHERE (schemaname, tablename, indexname) = ($1, $2, $3)))
		AND NOT EXISTS (SELECT FROM pg_publication_tables WHERE pubname <> $4
			AND format('%I.%I', schemaname, tablename) IN (
				SELECT format('%s.%I', relnamespace::regnamespace, relname) FROM pg_class
				WHERE oid = c.oid OR oid IN (SELECT pg_partition_ancestors(c.oid))))
		FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace WHERE nspname = $1 AND relname = $2 AND relreplident = 'f'`
	for _, was := range own.formerIdentities() {
		table, ok := pgx.Identifier{was.Schema, was.Table}.Sanitize(), false
		switch err := p.conn.QueryRow(ctx, restorable, was.Schema, was.Table, was.Index, d.Publication()).Scan(&ok); {
		case errors.Is(err, pgx.ErrNoRows):
		case err != nil:
			return err
		case !ok:
			p.Notes = append(p.Notes, table+" keeps REPLICA IDENTITY FULL: another publication has it, or its former index is gone")
		case was.Index == "":
			p.add("ALTER TABLE %s REPLICA IDENTITY DEFAULT", table)
		default:
			p.add("ALTER TABLE %s REPLICA IDENTITY USING INDEX %s", table, pgx.Identifier{was.Index}.Sanitize())
		}
	}
	return nil
}

// Execute runs all statements or none.
func (p *Plan) Execute(ctx context.Context) error {
	return pgx.BeginFunc(ctx, p.conn, func(tx pgx.Tx) error {
		for _, statement := range p.Statements {
			switch _, err := tx.Exec(ctx, statement); {
			case hasCode(err, codeNoRight):
				return refuse("nothing was changed: connect as the owner of the tables, with the right CREATE on the database, or give the output of --print to an administrator (%w)", err)
			case hasCode(err, codeLockTimeout):
				return refuse("nothing was changed, because `%s` waits for another transaction: repeat the command when that has ended", statement)
			case err != nil:
				return fmt.Errorf("nothing was changed, because `%s` failed: %w", statement, err)
			}
		}
		// Only a write checks an identity against all publications, but it need not run.
		for _, table := range p.writable {
			err := pgx.BeginFunc(ctx, tx, func(tx pgx.Tx) error {
				_, err := tx.Exec(ctx, "EXPLAIN DELETE FROM ONLY "+table)
				return err
			})
			if e, ok := errors.AsType[*pgconn.PgError](err); ok && hasCode(err, "42P10", "55000") {
				return refuse("nothing was changed, because %s would reject writes (%s): make its keys from the primary key alone", table, cmp.Or(e.Detail, e.Message))
			}
		}
		return nil
	})
}
