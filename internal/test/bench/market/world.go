package main

import (
	"database/sql"
	"errors"
	"fmt"
	"os"
	"time"

	_ "github.com/jackc/pgx/v5/stdlib" // the driver "pgx"

	"github.com/leasecache/leasecache/internal/test/database"
)

// world is what all stacks share: the database and its replica.
type world struct {
	options
	primary, replica server
	dir              string
	began            time.Time
	sales            int     // the products that have had their flash sale
	capacity         float64 // of the first stack, in requests a second
}

type server struct {
	*sql.DB
	dsn string
	pid int
}

// The products up to saleProducts are only for flash sales.
const saleProducts = 50

const schema = `
CREATE EXTENSION pg_stat_statements;
CREATE TABLE product AS SELECT id, 'Product ' || id AS name, md5(id::text) || md5((-id)::text) AS about, 100 + id %% 9900 AS cents, 1 AS version
	FROM generate_series(1, %[1]d) id;
CREATE TABLE stock AS SELECT id, CASE WHEN id <= %[3]d THEN %[4]d ELSE 1000 END AS pieces, 1 AS version FROM generate_series(1, %[1]d) id;
CREATE TABLE role AS SELECT id, 'buyer'::text AS name, 1 AS version FROM generate_series(1, %[2]d) id;
CREATE TABLE orders (product int);
ALTER TABLE product ADD PRIMARY KEY (id);
ALTER TABLE stock ADD PRIMARY KEY (id), ADD CHECK (pieces >= 0);
ALTER TABLE role ADD PRIMARY KEY (id)`

// salePieces are sold out after two thirds of a turn.
func (s scale) salePieces() int { return int(buyersPerSecond * s.paced(saleLength).Seconds() * 2 / 3) }

func startWorld(s *scope, o options) *world {
	w := &world{options: o, began: time.Now()}
	var err error
	w.dir, err = os.MkdirTemp("", "leasecache-market-")
	s.must(err)
	s.Cleanup(func() { _ = os.RemoveAll(w.dir) })

	w.say("PostgreSQL gets %d products, and a replica", o.Products)
	primary, err := database.Postgres.Start("shared_buffers=512MB", "max_connections=300", "shared_preload_libraries=pg_stat_statements")
	w.primary = adopt(s, primary, err)
	w.primary.exec(s, fmt.Sprintf(schema, o.Products, o.Users, saleProducts, o.salePieces()))
	w.primary.exec(s, "VACUUM (FREEZE, ANALYZE)")
	replica, err := primary.Clone("--write-recovery-conf")
	w.replica = adopt(s, replica, err)
	w.replica.exec(s, "ALTER SYSTEM SET hot_standby_feedback = on") // as the manual advises
	w.setLag(s, 0)
	return w
}

// adopt connects to a database server that has just started, and stops it with the scope.
func adopt(s *scope, started *database.Server, err error) server {
	s.must(err)
	s.Cleanup(func() { _ = started.Stop() })
	db := server{dsn: started.DSN("postgres")}
	db.DB, err = sql.Open("pgx", db.dsn)
	s.must(err)
	s.Cleanup(func() { _ = db.Close() })
	db.pid = db.number(s, `SELECT split_part(pg_read_file('postmaster.pid'), E'\n', 1)::int`)
	return db
}

func (db server) exec(s *scope, statement string) {
	_, err := db.ExecContext(s.ctx, statement)
	s.must(err)
}

func (db server) number(s *scope, query string, args ...any) (n int) {
	s.must(db.QueryRowContext(s.ctx, query, args...).Scan(&n))
	return n
}

// statements includes BEGIN and the like.
func (db server) statements(s *scope) int {
	return db.number(s, "SELECT coalesce(sum(calls), 0)::bigint FROM pg_stat_statements(false)")
}

func (w *world) setLag(s *scope, lag time.Duration) {
	w.replica.exec(s, fmt.Sprintf("ALTER SYSTEM SET recovery_min_apply_delay = %d", lag.Milliseconds()))
	w.replica.exec(s, "SELECT pg_reload_conf()")
}

func (w *world) awaitReplica(s *scope) {
	position := w.primary.number(s, "SELECT (pg_current_wal_flush_lsn() - '0/0')::bigint")
	s.await("the replica has caught up", func() error {
		if w.replica.number(s, "SELECT (pg_last_wal_replay_lsn() - '0/0')::bigint") < position {
			return errors.New("it is behind")
		}
		return nil
	})
}

func (w *world) say(format string, args ...any) {
	since := time.Since(w.began)
	fmt.Fprintf(w.progress, "%2d:%02d  %s\n", int(since.Minutes()), int(since.Seconds())%60, fmt.Sprintf(format, args...))
}
