package main

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
	"strings"

	"github.com/go-sql-driver/mysql"

	"github.com/leasecache/leasecache/internal/test/database"
)

// mariaDB has the rows of the follower's rules, if the run asks for that. All other rows, and the fence, stay in PostgreSQL.
type mariaDB struct {
	server *database.Server
	db     *sql.DB
	has    map[*row]bool
}

// Every second item gets its version from its parent, by a cascade that the log lacks. The others have a NULL in the foreign key.
const mariaDBSchema = `CREATE DATABASE shop; USE shop;
	CREATE TABLE parent (id bigint PRIMARY KEY, version bigint, followed_tag varbinary(64), cascades bool, KEY (id, version, followed_tag, cascades));
	CREATE TABLE item LIKE parent;
	ALTER TABLE item ADD FOREIGN KEY (id, version, followed_tag, cascades) REFERENCES parent (id, version, followed_tag, cascades) ON UPDATE CASCADE`

func (r *run) startMariaDB() {
	r.must(mysql.SetLogger(&mysql.NopLogger{})) // faults break its connections
	server, err := database.MariaDB.Start(database.BinaryLog(database.MariaDB)...)
	r.must(err)
	r.Cleanup(func() {
		if err := server.Stop(); err != nil {
			r.failf("cannot remove MariaDB: %v", err)
		}
	})
	admin, err := sql.Open("mysql", server.DSN("")+"?multiStatements=true")
	r.must(err)
	defer admin.Close()
	m, script := &mariaDB{server: server, has: make(map[*row]bool)}, mariaDBSchema
	for _, row := range slices.Concat(r.followed.rows, r.followedByTag.rows) {
		m.has[row], script = true, script+fmt.Sprintf("; INSERT INTO parent VALUES (%d, 1, '%s', nullif(id %% 2, 0))", row.id, row.tag)
	}
	_, err = admin.ExecContext(r.ctx, script+"; INSERT INTO item SELECT * FROM parent")
	r.must(err)
	m.db, err = sql.Open("mysql", server.DSN("shop"))
	r.must(err)
	r.Cleanup(func() { _ = m.db.Close() }) // the server is killed next
	r.mariaDB = m
}

func whereIDs(rows []*row) string {
	return " WHERE id IN (" + strings.ReplaceAll(strings.Trim(fmt.Sprint(idsOf(rows)), "[]"), " ", ",") + ")"
}

func (m *mariaDB) load(ctx context.Context, rows []*row) (versions, error) {
	return scanVersions(m.db.QueryContext(ctx, "SELECT id, version FROM item"+whereIDs(rows)))
}

func (m *mariaDB) increment(ctx context.Context, rows []*row) (versions, error) {
	tx, err := m.db.BeginTx(ctx, nil)
	if err != nil {
		return nil, err
	}
	defer tx.Rollback() // it does nothing after the commit
	set := " SET version = version + 1" + whereIDs(rows)
	for _, update := range []string{"UPDATE parent" + set + " AND cascades", "UPDATE item" + set + " AND cascades IS NULL"} {
		if _, err := tx.ExecContext(ctx, update); err != nil {
			return nil, err
		}
	}
	written, err := scanVersions(tx.QueryContext(ctx, "SELECT id, version FROM item"+whereIDs(rows)))
	if err == nil {
		err = tx.Commit()
	}
	if err != nil {
		return nil, err
	}
	return written, nil
}
