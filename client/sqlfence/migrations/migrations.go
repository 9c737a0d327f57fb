// Package migrations has the fence's tables as SQL files, to copy into a project's migrations.
// Install uses the same text.
package migrations

import (
	_ "embed" // the files
	"fmt"
	"strconv"
	"strings"
)

//go:embed postgres.sql
var postgres string

//go:embed mysql.sql
var mysql string

//go:embed sqlite.sql
var sqlite string

// Postgres, MySQL (also for MariaDB) and SQLite are the supported databases.
const (
	Postgres = "postgres"
	MySQL    = "mysql"
	SQLite   = "sqlite"
)

func text(database string) string {
	switch database {
	case Postgres:
		return postgres
	case MySQL:
		return mysql
	case SQLite:
		return sqlite
	}
	panic(fmt.Sprintf("migrations: unknown database %q", database))
}

// File returns the migration that creates the fence of a cluster with at most 100,000 shards.
func File(database, cluster string, shards uint32) string {
	return strings.NewReplacer("'CLUSTER-ID'", "'"+strings.ReplaceAll(cluster, "'", "''")+"'", "1024", strconv.FormatUint(uint64(shards), 10)).
		Replace(text(database))
}

// Table returns the statement that creates the table.
func Table(database string) string {
	_, rest, _ := strings.Cut(text(database), "CREATE TABLE")
	statement, _, _ := strings.Cut(rest, ";")
	return "CREATE TABLE" + statement
}
