package main

import (
	"context"
	"errors"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
)

// shop is the part of the marketplace that depends on the stack.
type shop interface {
	// read returns a row of a table.
	read(ctx context.Context, t table, id int) (row, error)
	// write changes that row, and raises its version, at least to the given one.
	write(ctx context.Context, t table, id int, version int32) error
	// resume renews a user's session, or begins one.
	resume(ctx context.Context, user int) error
	// addToCart returns the number of items.
	addToCart(ctx context.Context, user, product int) (int, error)
	// fill puts rows into the servers of the cache.
	fill(ctx context.Context, t table, ids []int) error
	// counts returns how many reads have got their row from the database, and how many were hits on copies, if the stack tells.
	counts() (loads, copies uint64)
	close()
}

const (
	ttl        = time.Hour
	poolParams = "&pool_max_conns=8"
)

type table int

const (
	products table = iota
	stock
	roles
	tables
)

var tableNames = [tables]string{"product", "stock", "role"}

// row has the fields of all tables.
type row struct {
	ID      int    `json:"id"`
	Name    string `json:"name,omitempty"`
	About   string `json:"about,omitempty"`
	Amount  int    `json:"amount,omitempty"` // cents or pieces
	Version int32  `json:"version"`
}

var selects = [tables]string{
	"SELECT id, name, about, cents, version FROM product",
	"SELECT id, '', '', pieces, version FROM stock",
	"SELECT id, name, '', 0, version FROM role",
}

const byID, byIDs = " WHERE id = $1", " WHERE id = ANY($1)"

const nextVersion = "version = greatest(version + 1, $2) WHERE id = $1"

var writes = [tables]string{
	"UPDATE product SET cents = cents + 1, " + nextVersion,
	"WITH sold AS (UPDATE stock SET pieces = pieces - 1, " + nextVersion + " RETURNING id) INSERT INTO orders SELECT id FROM sold",
	"UPDATE role SET name = reverse(name), " + nextVersion,
}

// isSoldOut recognizes the violation of the stock's constraint.
func isSoldOut(err error) bool {
	failure, ok := errors.AsType[*pgconn.PgError](err)
	return ok && failure.Code == "23514"
}

func scanRow(from pgx.CollectableRow) (r row, err error) {
	err = from.Scan(&r.ID, &r.Name, &r.About, &r.Amount, &r.Version)
	return r, err
}

func (t table) load(ctx context.Context, from *pgxpool.Pool, id int) (row, error) {
	rows, _ := from.Query(ctx, selects[t]+byID, id) // rows has the error
	return pgx.CollectOneRow(rows, scanRow)
}

func (t table) loadMany(ctx context.Context, from *pgxpool.Pool, ids []int) ([]row, error) {
	rows, _ := from.Query(ctx, selects[t]+byIDs, ids)
	return pgx.CollectRows(rows, scanRow)
}

type session struct {
	User  int   `json:"user"`
	Since int64 `json:"since"`
}

func newSession(user int) session { return session{user, time.Now().Unix()} }
