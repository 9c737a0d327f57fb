// Package database opens the application's database for leasectl, and reads and raises the fence in it. It contains the drivers for
// PostgreSQL, MySQL, MariaDB and SQLite. Its errors name leasectl's flags and never contain a password.
package database

import (
	"cmp"
	"database/sql"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/go-sql-driver/mysql"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/stdlib"
	_ "modernc.org/sqlite" // the driver "sqlite", in pure Go

	"github.com/leasecache/leasecache/client/sqlfence"
)

// Options select a database. Exactly one of Postgres, MySQL and SQLite must be set.
type Options struct {
	Postgres, MySQL string // a DSN
	SQLite          string // an existing file
	Schema          string // of the fence, in PostgreSQL
}

// Given counts the flags that are set.
func (o Options) Given() (n int) {
	for _, s := range []string{o.Postgres, o.MySQL, o.SQLite} {
		if s != "" {
			n++
		}
	}
	return n
}

// FenceTable is the name of the fence's table in statements.
func (o Options) FenceTable() string {
	if o.Schema == "" {
		return "leasecache_fence"
	}
	return pgx.Identifier{o.Schema, "leasecache_fence"}.Sanitize()
}

// Dialect is a kind of database.
type Dialect int

// The dialects. MySQL includes MariaDB.
const (
	Postgres Dialect = iota
	MySQL
	SQLite
)

// Source is an open database: the source of the cached values, and the place of the fence.
type Source struct {
	DB      *sql.DB
	Dialect Dialect
	Fence   *sqlfence.Fence
	Flag    string // the flag that selected it, for messages
	Name    string // for messages, without the password. The state files of verify depend on its spelling
	table   string // the name of the fence's table in statements
}

// Open checks the options and prepares a connection pool. It does not connect.
func Open(o Options) (*Source, error) {
	wrong := func(flag string, err error) (*Source, error) {
		return nil, fmt.Errorf("%s: %w", flag, err)
	}
	var s *Source
	switch {
	case o.Given() != 1:
		return nil, errors.New("name the database: --postgres DSN, --mysql DSN or --sqlite FILE, or set LEASECTL_POSTGRES or LEASECTL_MYSQL")
	case o.Schema != "" && o.Postgres == "":
		return nil, errors.New("--schema needs --postgres")
	case o.SQLite != "":
		if _, err := os.Stat(o.SQLite); err != nil {
			return wrong("--sqlite", err) // the driver would create an empty one
		}
		path, err := filepath.Abs(o.SQLite)
		if err != nil {
			return wrong("--sqlite", err)
		}
		dsn := url.URL{Scheme: "file", Path: path, RawQuery: url.Values{"mode": {"rw"}, "_pragma": {"busy_timeout(4000)"}}.Encode()}
		db, err := sql.Open("sqlite", dsn.String())
		if err != nil {
			return wrong("--sqlite", err)
		}
		return &Source{db, SQLite, sqlfence.SQLite(db, sqlfence.Options{}), "--sqlite", "SQLite " + o.SQLite, o.FenceTable()}, nil
	case o.MySQL != "":
		cfg, err := ParseMySQL(o.MySQL)
		if err != nil {
			return wrong("--mysql", err)
		}
		if cfg.Timeout == 0 {
			cfg.Timeout = connectTimeout
		}
		cfg.Logger = &mysql.NopLogger{} // the driver also returns the errors
		connector, err := mysql.NewConnector(cfg)
		if err != nil {
			return wrong("--mysql", err)
		}
		db := sql.OpenDB(connector)
		s = &Source{db, MySQL, sqlfence.MySQL(db, sqlfence.Options{}), "--mysql", fmt.Sprintf("MySQL %s at %s", cfg.DBName, cfg.Addr), o.FenceTable()}
	default:
		cfg, err := ParsePostgres(o.Postgres)
		if err != nil {
			return wrong("--postgres", err)
		}
		if cfg.ConnectTimeout == 0 {
			cfg.ConnectTimeout = connectTimeout
		}
		if cfg.DefaultQueryExecMode == pgx.QueryExecModeCacheStatement {
			cfg.DefaultQueryExecMode = pgx.QueryExecModeExec // works behind PgBouncer too
		}
		db := stdlib.OpenDB(*cfg)
		s = &Source{db, Postgres, sqlfence.Postgres(db, sqlfence.Options{Schema: o.Schema}), "--postgres", fmt.Sprintf("PostgreSQL %s at %s", cfg.Database, cfg.Host), o.FenceTable()}
	}
	s.DB.SetMaxOpenConns(2)
	s.DB.SetMaxIdleConns(1)
	return s, nil
}

// ParseMySQL returns the configuration of a DSN. If that has no password, it takes the one in MYSQL_PWD, as MySQL's own programs do.
func ParseMySQL(dsn string) (*mysql.Config, error) {
	cfg, err := mysql.ParseDSN(dsn)
	if err != nil && strings.Contains(err.Error(), "for network '") { // the driver quotes what may be the login
		err = errors.New("tcp(host:port) or the database is missing")
	}
	if err != nil {
		return nil, fmt.Errorf("use user:password@tcp(host:port)/database: %w", err)
	}
	if cfg.DBName == "" {
		return nil, errors.New("the database is missing: use user:password@tcp(host:port)/database")
	}
	cfg.Passwd = cmp.Or(cfg.Passwd, os.Getenv("MYSQL_PWD"))
	return cfg, nil
}

const connectTimeout = 5 * time.Second

// Close closes all connections.
func (s *Source) Close() { _ = s.DB.Close() } // all work is committed

// KeepConnections lets n goroutines use the database at once. The function that it returns closes the connections that are not
// needed any more.
func (s *Source) KeepConnections(n int) (close func()) {
	s.DB.SetMaxOpenConns(n + 1)
	s.DB.SetMaxIdleConns(n)
	return func() { s.DB.SetMaxIdleConns(1) }
}
