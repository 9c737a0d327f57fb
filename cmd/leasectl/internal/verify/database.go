package verify

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"math"
	"strconv"
	"time"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/database"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/mapping"
)

// Database is the primary.
type Database struct {
	DB      *sql.DB
	Dialect database.Dialect
	Timeout time.Duration // of one query
}

var errReplica = errors.New("the server is a replica or read-only, and may be older than the cache: connect to the primary")

// snapshot is a transaction that cannot write. It begins with its first query, and again after a failed one.
//
// sqlfence.Fence.Read is not enough: to work behind proxies, it does not make MySQL's transactions read-only.
type snapshot struct {
	Database
	tx     *sql.Tx
	cancel context.CancelFunc // ends tx, and any wait for the database
}

// query runs the query of a rule. If the database works and only this query fails, the error is a *skip.
func (s *snapshot) query(ctx context.Context, r *mapping.Rule, parts map[string]any) (*result, error) {
	if s.tx == nil {
		if err := s.begin(ctx); err != nil {
			return nil, err
		}
	}
	var args []any
	text := r.SQL(func(name string) string {
		args = append(args, parts[name])
		if s.Dialect == database.Postgres {
			return "$" + strconv.Itoa(len(args))
		}
		return "?"
	})
	limited, cancel := context.WithTimeout(ctx, s.Timeout)
	defer cancel()
	res, err := s.read(limited, text, args)
	if err != nil {
		s.end()
		if err := s.begin(ctx); err != nil {
			return nil, err
		}
		return nil, &skip{queryFailed, err.Error()}
	}
	return res, nil
}

func (s *snapshot) begin(ctx context.Context) (err error) {
	ctx, s.cancel = context.WithCancel(ctx)
	limit := time.AfterFunc(s.Timeout, s.cancel)
	if s.tx, err = s.DB.BeginTx(ctx, &sql.TxOptions{ReadOnly: true, Isolation: sql.LevelRepeatableRead}); err == nil {
		err = s.guard(ctx)
	}
	if !limit.Stop() {
		err = fmt.Errorf("no reply within %v", s.Timeout)
	}
	if err != nil {
		s.end()
		return fmt.Errorf("cannot read the database: %w", err)
	}
	return nil
}

// restriction returns a statement that limits what the following queries can do.
//
// At a timeout, MySQL's driver only closes the connection, and PostgreSQL may miss the request to cancel. The query would then go on
// beside the next ones, so the server must end it.
func (s *snapshot) restriction() string {
	limit := s.Timeout + time.Millisecond // 0 would be none
	switch s.Dialect {
	case database.SQLite: // its driver ignores ReadOnly
		return "PRAGMA query_only = ON"
	case database.MySQL: // MariaDB and MySQL each skip the other's comment
		return fmt.Sprintf("SET /*M! SESSION max_statement_time = %.3f */ /*!50708 SESSION max_execution_time = %d */", limit.Seconds(), limit.Milliseconds())
	}
	return fmt.Sprintf("SET LOCAL statement_timeout = %d", min(limit.Milliseconds(), math.MaxInt32))
}

// guard restricts the transaction, and rejects a replica. It runs in each one, because a proxy or a failover may change the server.
func (s *snapshot) guard(ctx context.Context) error {
	if _, err := s.tx.ExecContext(ctx, s.restriction()); err != nil || s.Dialect == database.SQLite { // it has no replicas
		return err
	}
	question := "SELECT pg_is_in_recovery()"
	if s.Dialect == database.MySQL { // numbers or words, depending on the version
		question = "SELECT CONCAT(@@read_only) NOT IN ('0', 'OFF') OR CONCAT(@@innodb_read_only) NOT IN ('0', 'OFF')"
	}
	var replica bool
	if err := s.tx.QueryRowContext(ctx, question).Scan(&replica); err != nil || !replica {
		return err
	}
	return errReplica
}

func (s *snapshot) end() {
	if s.tx != nil {
		defer time.AfterFunc(s.Timeout, s.cancel).Stop()
		_ = s.tx.Rollback() // nothing was written
		s.tx = nil
	}
	if s.cancel != nil {
		s.cancel()
	}
}

// result has the rows of a query.
type result struct {
	columns []string
	rows    [][]cell
}

// maxRows limits the harm of a query that lacks a condition.
const maxRows = 100_000

func (s *snapshot) read(ctx context.Context, query string, args []any) (*result, error) {
	if s.Dialect != database.MySQL {
		return s.scan(s.tx.QueryContext(ctx, query, args...))
	}
	// Without a prepared statement, MySQL and MariaDB send only six digits of a FLOAT.
	statement, err := s.tx.PrepareContext(ctx, query)
	if err != nil {
		return nil, err
	}
	defer statement.Close()
	return s.scan(statement.QueryContext(ctx, args...))
}

func (s *snapshot) scan(rows *sql.Rows, err error) (*result, error) {
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	types, err := rows.ColumnTypes()
	if err != nil {
		return nil, err
	}
	res := &result{}
	for _, t := range types {
		res.columns = append(res.columns, t.Name())
	}
	for rows.Next() {
		if len(res.rows) == maxRows {
			return nil, fmt.Errorf("more than %d rows", maxRows)
		}
		row, into := make([]any, len(types)), make([]any, len(types))
		for i := range row {
			into[i] = &row[i]
		}
		if err := rows.Scan(into...); err != nil {
			return nil, err
		}
		cells := make([]cell, len(row))
		for i := range row {
			cells[i] = newCell(s.Dialect, types[i].DatabaseTypeName(), row[i])
		}
		res.rows = append(res.rows, cells)
	}
	return res, rows.Err()
}
