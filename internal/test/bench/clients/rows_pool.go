package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	_ "github.com/jackc/pgx/v5/stdlib" // for package database

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlcache"
	"github.com/leasecache/leasecache/client/sqlcache/pgxcache"
	"github.com/leasecache/leasecache/internal/test/database"
)

const queriedItems = 1000

// poolHits reads rows by their keys through the wrapper of a pool. nearBytes is that of its client.
func poolHits(nearBytes int) preparation {
	return func(ctx context.Context, s *sides) (*trial, error) {
		node, pool, err := s.startFollowed(ctx)
		if err != nil {
			return nil, err
		}
		c, err := client.New(client.Options{Addr: node, NearBytes: nearBytes, RequestTimeout: timeout, StallTimeout: timeout})
		if err != nil {
			return nil, err
		}
		cached, err := pgxcache.Wrap(c, pool, sqlcache.Options{})
		if err != nil {
			return nil, err
		}
		s.afterRow = append(s.afterRow, func() { _ = c.Close() }, cached.Close) // the servers end anyway
		theirs := aside[int64, item]{s.rueidis, newKind(), numbers.text, newItem}
		t := &trial{
			ours: func(ctx context.Context, n int64) error {
				var row item
				found := cached.QueryRow(ctx, "SELECT id, title, cents, in_stock FROM item WHERE id = $1", n%queriedItems)
				return found.Scan(&row.ID, &row.Title, &row.Cents, &row.InStock)
			},
			theirs: func(ctx context.Context, n int64) error { return read(ctx, theirs, []int64{n % queriedItems}) },
		}
		countHits := func(s client.Stats) uint64 { return s.Hits }
		for began := time.Now(); time.Since(began) < timeout; {
			t.check = counts(c, 1, "hits", countHits)
			for n := range int64(queriedItems) {
				if err := cmp.Or(t.ours(ctx, n), t.theirs(ctx, n)); err != nil {
					return nil, err
				}
			}
			if t.check(queriedItems) == nil {
				return t, nil
			}
		}
		return nil, errors.New("the rows are not cached")
	}
}

// startFollowed starts PostgreSQL with a table of items, a node, and a follower. They end after the row.
func (s *sides) startFollowed(ctx context.Context) (node string, _ *pgxpool.Pool, _ error) {
	postgres, err := database.Postgres.Start("wal_level=logical")
	if err != nil {
		return "", nil, err
	}
	ctx, stop := context.WithCancel(ctx)
	s.afterRow = append(s.afterRow, func() { _ = postgres.Stop() }, stop) // it has only this table
	dsn, mapping := postgres.DSN("postgres"), filepath.Join(s.dir, "items.toml")
	config, err := pgxpool.ParseConfig(dsn)
	if err != nil {
		return "", nil, err
	}
	pool, err := pgxpool.NewWithConfig(ctx, pgxcache.Watch(config))
	if err != nil {
		return "", nil, err
	}
	_, err = pool.Exec(ctx, fmt.Sprintf(`CREATE TABLE item (id bigint PRIMARY KEY, title text, cents bigint, in_stock boolean);
		INSERT INTO item SELECT id, 'Pencil, grade ' || id, 120 + id, id %% 3 > 0 FROM generate_series(0, %d) AS id; ANALYZE`, queriedItems))
	adminPort, portErr := freePort()
	if err = cmp.Or(err, portErr, os.WriteFile(mapping, []byte(`tables = ["public.*"]`), 0o600)); err != nil {
		return "", nil, err
	}
	admin := "127.0.0.1:" + adminPort
	node, _, err = startServer(ctx, s.servers, "taskset", "-c", s.serverCore, filepath.Join(s.dir, "leasecached"),
		"--listen", "127.0.0.1:$PORT", "--admin", admin, "--data-dir", filepath.Join(s.dir, adminPort), "--log-level", "error")
	if err != nil {
		return "", nil, err
	}
	follow := func(verb string) *exec.Cmd {
		leasectl := filepath.Join(s.dir, "leasectl")
		return exec.CommandContext(ctx, "taskset", "-c", s.serverCore, leasectl, "--server", admin, "follow", verb, mapping, "--postgres", dsn)
	}
	if out, err := follow("install").CombinedOutput(); err != nil {
		return "", nil, fmt.Errorf("follow install: %w: %s", err, out)
	}
	follower := follow("run")
	if err := follower.Start(); err != nil {
		return "", nil, err
	}
	s.servers.Go(func() { _ = follower.Wait() }) // it is killed
	return node, pool, nil
}
