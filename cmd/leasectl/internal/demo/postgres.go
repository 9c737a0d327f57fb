package demo

import (
	"context"
	"crypto/rand"
	"database/sql"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/leasecache/leasecache/client/sqlfence"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/database"
)

// createSchema creates a temporary schema in the user's PostgreSQL, and returns a configuration that connects to it. The demo reads
// and writes nothing else there.
func createSchema(ctx context.Context, dsn string, made *removals) (cfg *pgx.ConnConfig, version string, err error) {
	if cfg, err = database.ParsePostgres(dsn); err != nil {
		return nil, "", fmt.Errorf("--postgres: %w", err)
	}
	version, err = createSchemaWith(ctx, cfg, made)
	return cfg, version, err
}

// createSchemaWith creates the schema, and makes it the search path of cfg.
func createSchemaWith(ctx context.Context, cfg *pgx.ConnConfig, made *removals) (version string, err error) {
	name := "leasectl_demo_" + strings.ToLower(rand.Text()[:12])
	cfg.RuntimeParams["search_path"] = name
	exec := func(ctx context.Context, query string) error {
		conn, err := pgx.ConnectConfig(ctx, cfg)
		if err == nil && ctx.Err() != nil {
			// The driver may have kept the interruption as the result of its next read. The query would run, and seem to fail.
			err = errors.Join(ctx.Err(), conn.Close(ctx))
		}
		if err != nil {
			return fmt.Errorf("connect to PostgreSQL: %w", err)
		}
		version, _, _ = strings.Cut(conn.PgConn().ParameterStatus("server_version"), " ") // without the packager's name
		// An interruption would leave it open whether the schema exists.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 10*time.Second)
		defer cancel()
		_, err = conn.Exec(ctx, query)
		return errors.Join(err, conn.Close(ctx))
	}
	if err := exec(ctx, `CREATE SCHEMA `+name); err != nil {
		if version == "" { // not connected
			return "", err
		}
		return "", fmt.Errorf("create the temporary schema %s (the user needs CREATE on the database): %w", name, err)
	}
	made.add(func(ctx context.Context) error {
		if err := exec(ctx, `DROP SCHEMA `+name+` CASCADE`); err != nil {
			return fmt.Errorf("drop the temporary schema; drop it manually with DROP SCHEMA %s CASCADE: %w", name, err)
		}
		return nil
	})
	return version, nil
}

// openPostgres uses the server behind the DSN, in a temporary schema.
func openPostgres(ctx context.Context, o Options, made *removals) (*productDB, error) {
	cfg, version, err := createSchema(ctx, o.Postgres, made)
	if err != nil {
		return nil, err
	}
	db := made.pool(sql.OpenDB(stdlib.GetConnector(*cfg)), min(o.Readers, 16)+o.Writers)
	if err := refuseOtherFence(ctx, db); err != nil {
		return nil, err
	}
	return &productDB{
		name:       "PostgreSQL " + version + " in schema " + cfg.RuntimeParams["search_path"],
		read:       db,
		write:      db,
		fence:      sqlfence.Postgres(db, sqlfence.Options{}),
		fenceCosts: 2, // the advisory locks, SELECT … FOR SHARE
	}, nil
}

// refuseOtherFence keeps the demo out of a database that has a fence. Programs that use that fence would fail beside a second one.
func refuseOtherFence(ctx context.Context, db *sql.DB) error {
	var schema string
	err := db.QueryRowContext(ctx, `SELECT relnamespace::regnamespace::text FROM pg_catalog.pg_class
		WHERE relname = 'leasecache_fence' AND relkind IN ('r', 'p') AND relpersistence <> 't'`).Scan(&schema)
	if errors.Is(err, sql.ErrNoRows) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("look for a fence: %w", err)
	}
	return fmt.Errorf("the demo needs a database without a fence, and this one has %s.leasecache_fence: "+
		"run CREATE DATABASE demo, and name that new database in --postgres", schema)
}
