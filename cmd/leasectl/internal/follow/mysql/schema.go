package mysql

import (
	"cmp"
	"context"
	"strings"
)

// schemaReader reads the definitions of tables, each once.
type schemaReader struct {
	show        func(ctx context.Context, statement string, args ...any) ([]map[string]string, error)
	mariaDB     bool
	user        string
	definitions map[tableName]string
}

func (c *conn) schema() *schemaReader {
	return &schemaReader{show: c.show, mariaDB: c.mariaDB, user: c.user, definitions: make(map[tableName]string)}
}

const whereTable = " WHERE table_schema = ? AND table_name = ?"

// definition returns the text of SHOW CREATE TABLE, or "" if there is no such table. It waits for DDL that is logged but not yet visible.
func (r *schemaReader) definition(ctx context.Context, name tableName) (string, error) {
	if text, known := r.definitions[name]; known {
		return text, nil
	}
	rows, err := r.show(ctx, "SHOW CREATE TABLE "+name.sql())
	switch {
	case hasCode(err, codeNoTable, codeNoDatabase):
		rows = []map[string]string{nil}
	case lacksRight(err):
		return "", refuse("the user may not see the table %s, or it does not exist: check the mapping, or run `GRANT SELECT ON %s TO %s` (%w)", name, name.sql(), r.user, err)
	case err != nil:
		return "", err
	}
	r.definitions[name] = cmp.Or(rows[0]["create table"], rows[0]["create view"])
	return r.definitions[name], nil
}

// describe returns the columns of a table that can be followed.
func (r *schemaReader) describe(ctx context.Context, name tableName) ([]map[string]string, error) {
	if text, err := r.definition(ctx, name); err != nil {
		return nil, err
	} else if text == "" {
		return nil, refuse("the table %s does not exist: check the mapping and the database of --mysql, or write DATABASE.TABLE", name)
	}
	tables, err := r.show(ctx, "SELECT engine FROM information_schema.tables"+whereTable, name.schema, name.name)
	switch {
	case err != nil:
		return nil, err
	case len(tables) == 0 || tables[0]["engine"] == "":
		return nil, refuse("%s is a view or the like, whose changes are not logged: name ordinary tables in from", name)
	case tables[0]["engine"] != "InnoDB":
		return nil, refuse("%s has the engine %s, and a follower needs transactions: run `ALTER TABLE %s ENGINE = InnoDB`", name, tables[0]["engine"], name.sql())
	}
	return r.columns(ctx, name)
}

func (r *schemaReader) columns(ctx context.Context, name tableName) ([]map[string]string, error) {
	return r.show(ctx, "SELECT column_name, data_type, column_type, character_set_name, collation_name, character_maximum_length, extra "+
		"FROM information_schema.columns"+whereTable, name.schema, name.name)
}

// findColumn returns one of the rows of columns, or nil.
func findColumn(columns []map[string]string, name string) map[string]string {
	for _, row := range columns {
		if strings.EqualFold(row["column_name"], name) {
			return row
		}
	}
	return nil
}

// logsCascades reports whether the log has the rows that a foreign key changes. Only a restart of the server can change that.
func (r *schemaReader) logsCascades(ctx context.Context) (bool, error) {
	rows, err := r.show(ctx, "SHOW GLOBAL VARIABLES LIKE 'innodb_native_foreign_keys'")
	return len(rows) == 1 && rows[0]["value"] == "OFF", err
}
