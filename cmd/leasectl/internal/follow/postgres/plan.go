package postgres

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/follow"
)

// plan is a follow.Plan with its connection. Its statements are for one transaction.
type plan struct {
	follow.Plan
	conn *pgx.Conn
}

// PlanInstall implements follow.Database.
func (d *Database) PlanInstall(ctx context.Context) (*follow.Plan, error) {
	return d.plan(ctx, d.install)
}

// PlanUninstall implements follow.Database.
func (d *Database) PlanUninstall(ctx context.Context) (*follow.Plan, error) {
	return d.plan(ctx, d.uninstall)
}

func (d *Database) plan(ctx context.Context, fill func(context.Context, *plan) error) (*follow.Plan, error) {
	conn, err := d.connect(ctx)
	if err != nil {
		return nil, err
	}
	p := &plan{conn: conn}
	p.Plan = follow.Plan{Transaction: true, Installs: "the publication " + d.Publication(), Execute: p.execute, Close: func() { hangUp(conn.PgConn()) }}
	if err := fill(ctx, p); err != nil {
		p.Close()
		return nil, err
	}
	return &p.Plan, nil
}

func (p *plan) add(format string, args ...any) {
	if len(p.Statements) == 0 {
		// The locks for a publication hold up no reads or writes. The wait is long enough that autovacuum gives way.
		p.Statements = []string{"SET LOCAL lock_timeout = '2s'"}
	}
	p.Statements = append(p.Statements, fmt.Sprintf(format, args...))
}

// identityChange is a table with the replica identity that it is to get.
type identityChange struct {
	table *layout
	to    identity
}

// alterIdentities comes last, because it holds up all use of the tables, from when it waits for their locks until the commit.
func (p *plan) alterIdentities(changes []identityChange) {
	if len(changes) == 0 {
		return
	}
	var tables []string
	for _, c := range changes {
		tables = append(tables, "ONLY "+c.table.sql())
	}
	list := strings.Join(tables, ", ")
	p.add("LOCK TABLE %s IN SHARE UPDATE EXCLUSIVE MODE", list) // so no autovacuum outlasts the short wait
	p.add("SET LOCAL statement_timeout = '500ms'")              // for all tables together
	p.add("LOCK TABLE %s IN ACCESS EXCLUSIVE MODE", list)
	p.add("SET LOCAL statement_timeout = DEFAULT")
	p.add("SET LOCAL lock_timeout = '100ms'")
	for _, c := range changes {
		p.add("%s", c.table.alter(c.to))
	}
}

// guard makes the transaction fail if a published table would reject writes. The plan has checked that, but the tables may change
// before it runs. A write need not be executed for the server to check it. A table without columns has no UPDATE.
func (p *plan) guard(publication string) {
	if len(p.Statements) > 0 {
		p.add(`DO /* only checks that the tables still accept writes */ $$DECLARE t regclass; BEGIN FOR t IN SELECT format('%%I.%%I', schemaname, tablename) FROM pg_publication_tables WHERE pubname = '%s' `+
			`LOOP BEGIN EXECUTE format('EXPLAIN DELETE FROM ONLY %%s; EXPLAIN UPDATE ONLY %%1$s SET %%I = DEFAULT', t, `+
			`(SELECT min(attname::text) FROM pg_attribute WHERE attrelid = t AND attnum > 0 AND NOT attisdropped)); `+
			`EXCEPTION WHEN insufficient_privilege OR null_value_not_allowed THEN NULL; END; END LOOP; END$$`, publication)
	}
}

// execute runs all statements or none.
func (p *plan) execute(ctx context.Context) error {
	return pgx.BeginFunc(ctx, p.conn, func(tx pgx.Tx) error {
		for _, statement := range p.Statements {
			_, err := tx.Exec(ctx, statement)
			switch e, _ := errors.AsType[*pgconn.PgError](err); {
			case hasCode(err, codeNoRight):
				return refuse("nothing was changed: connect as the owner of the tables, with the right CREATE on the database, or give the output of --print to an administrator (%w)", err)
			case hasCode(err, codeLockTimeout, codeDeadlock, codeCanceled):
				return refuse("nothing was changed, because `%.200s` waits for another transaction: repeat the command when that has ended", statement)
			case hasCode(err, "42P10", "55000") && strings.HasPrefix(statement, "DO "):
				return refuse("nothing was changed, because a table would reject writes (%s): make its keys from the primary key alone",
					strings.Join(slices.Compact([]string{e.Message, cmp.Or(e.Detail, e.Message)}), ": "))
			case err != nil:
				return fmt.Errorf("nothing was changed, because `%s` failed: %w", statement, err)
			}
		}
		return nil
	})
}
