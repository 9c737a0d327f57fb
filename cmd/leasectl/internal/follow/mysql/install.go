package mysql

import (
	"context"
	"crypto/rand"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/follow"
	"github.com/leasecache/leasecache/server/admin/api"
)

// The heartbeats are rows, so that they take the same way as all other changes. The table is a stored format. For each namespace, slot 0 has
// the identity of the installation, which survives a failover. A follower writes to one of the other slots; two that share one only wait for
// each other's commit.
const (
	heartbeatTable = "leasecache_heartbeat"
	createTable    = "CREATE TABLE IF NOT EXISTS " + heartbeatTable +
		" (namespace varbinary(32), slot tinyint, nonce varbinary(32) NOT NULL, PRIMARY KEY (namespace, slot)) ENGINE = InnoDB"
	nonceColumn = 2
	slots       = 16
)

// namespace returns a literal that needs no escapes.
func (d *Database) namespace() string { return fmt.Sprintf("X'%x'", d.Namespace) }

// identity returns the random name that the installation of the namespace has stored. It returns "" if the namespace is not installed.
func (d *Database) identity(ctx context.Context, c *conn) (id string, err error) {
	err = c.QueryRowContext(ctx, "SELECT nonce FROM "+heartbeatTable+" WHERE slot = 0 AND namespace = "+d.namespace()).Scan(&id)
	if errors.Is(err, sql.ErrNoRows) || hasCode(err, codeNoTable) {
		return "", nil
	} else if lacksRight(err) {
		return "", refuse("the user may not read %s: run `GRANT SELECT ON %s.* TO %s` (%w)", heartbeatTable, quote(d.Config.DBName), c.user, err)
	}
	return id, err
}

func (d *Database) describe(c *conn, id string) api.Mapping {
	return d.Describe(api.MySQLDatabase+c.database+"/"+id, nil)
}

func (d *Database) checkMapping() error {
	if d.HasMarkers() {
		return refuse("cached queries need PostgreSQL: take tables and by_index out of the mapping, and write rules")
	}
	return nil
}

// PlanInstall implements follow.Database.
func (d *Database) PlanInstall(ctx context.Context) (*follow.Plan, error) {
	return d.plan(ctx, d.install)
}

// PlanUninstall implements follow.Database.
func (d *Database) PlanUninstall(ctx context.Context) (*follow.Plan, error) {
	return d.plan(ctx, d.uninstall)
}

func (d *Database) plan(ctx context.Context, fill func(context.Context, *conn, *follow.Plan) error) (*follow.Plan, error) {
	c, err := d.connect(ctx)
	if err != nil {
		return nil, err
	}
	p := &follow.Plan{Installs: "the table " + heartbeatTable, Close: c.close}
	p.Execute = func(ctx context.Context) error { return d.execute(ctx, c, p.Statements) }
	if err := fill(ctx, c, p); err != nil {
		c.close()
		return nil, err
	}
	return p, nil
}

// execute runs the statements of an installation. It cannot use a transaction, because DDL commits. So it first lets the server check
// the rights for the rows.
func (d *Database) execute(ctx context.Context, c *conn, statements []string) error {
	checks := slices.DeleteFunc(slices.Clone(statements), func(s string) bool { return !strings.HasPrefix(s, "INSERT") })
	for i, statement := range append(checks, statements...) {
		var err error
		if i < len(checks) {
			if _, err = c.ExecContext(ctx, "EXPLAIN "+statement); !lacksRight(err) {
				continue
			}
		} else {
			_, err = c.ExecContext(ctx, statement)
		}
		if lacksRight(err) {
			return refuse("nothing was changed: connect as a user who may create, write and drop tables in %s, or give the output of --print to an administrator (%w)", d.Config.DBName, err)
		} else if err != nil {
			return fmt.Errorf("`%.100s` failed, so repeat the command: %w", statement, err)
		}
	}
	return nil
}

func (d *Database) install(ctx context.Context, c *conn, p *follow.Plan) error {
	if err := d.checkMapping(); err != nil {
		return err
	}
	if err := c.checkServer(ctx); err != nil {
		return err
	}
	tables, err := d.readCatalog(ctx, c.schema())
	if err != nil {
		return err
	}
	id, err := d.identity(ctx, c)
	if err != nil {
		return err
	}
	if id == "" {
		id = rand.Text()
		rows := fmt.Sprintf("(%s, 0, '%s')", d.namespace(), id)
		for slot := range slots {
			rows += fmt.Sprintf(", (%s, %d, '')", d.namespace(), slot+1)
		}
		p.Statements = []string{createTable, "INSERT INTO " + heartbeatTable + " VALUES " + rows + " ON DUPLICATE KEY UPDATE slot = slot"}
	}
	p.Mapping, p.Notes = d.describe(c, id), tables.warnings
	p.DescribeKeys(d.Mapping, tables.sources)
	if err := d.noteMissingTables(ctx, c, p); err != nil {
		return err
	}
	p.Note("these flush all followed keys: DDL, TRUNCATE and ANALYZE TABLE of a followed table; XA COMMIT; and each write of a session whose binlog_format is not ROW")
	p.Note("run mysqldump or mariadb-dump with --single-transaction: otherwise it locks %s, and the followed keys are read from the database until it ends", heartbeatTable)
	return d.noteMinimalImages(ctx, c, tables.tables, p)
}

// noteMinimalImages names the entries that need more of a row than a minimal image has.
func (d *Database) noteMinimalImages(ctx context.Context, c *conn, tables map[tableKey]*table, p *follow.Plan) error {
	is, err := c.settings(ctx)
	if err != nil {
		return err
	}
	when := "in a session with binlog_row_image = MINIMAL"
	if is["binlog_row_image"] != "FULL" {
		when = "unless you set binlog_row_image = FULL, as it is " + is["binlog_row_image"]
	}
	for _, s := range d.Sources {
		name := parseName(s.Table, d.Config.DBName)
		key, err := c.show(ctx, "SHOW KEYS FROM "+name.sql()+" WHERE key_name = 'PRIMARY'")
		if err != nil {
			return err
		}
		if tables[name.key()].replaces && len(s.Columns) > 0 {
			p.Note("%s: %s has a further unique key, so an UPDATE may flush all these keys %s", s.Rule.Key, s.Table, when)
			continue
		}
		for _, column := range s.Columns {
			if len(key) > 0 && !slices.ContainsFunc(key, func(row map[string]string) bool { return strings.EqualFold(row["column_name"], column.Name) }) {
				p.Note("%s: %s.%s is not in the primary key, so a write may flush all these keys %s", s.Rule.Key, s.Table, column.Name, when)
				break
			}
		}
	}
	return nil
}

func (d *Database) uninstall(ctx context.Context, c *conn, p *follow.Plan) error {
	id, err := d.identity(ctx, c)
	p.Mapping = api.Mapping{Namespace: d.Namespace, Database: d.describe(c, id).Database}
	if id == "" {
		return err
	}
	if is, err := c.settings(ctx); err != nil {
		return err
	} else if is["read_only"] != "OFF" {
		return errReplica
	}
	others, err := c.show(ctx, "SELECT 1 FROM "+heartbeatTable+" WHERE namespace <> "+d.namespace()+" LIMIT 1")
	p.Statements = []string{"DROP TABLE " + heartbeatTable}
	if len(others) > 0 {
		p.Statements = []string{"DELETE FROM " + heartbeatTable + " WHERE namespace = " + d.namespace()}
	}
	return err
}
