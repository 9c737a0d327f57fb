package pgxfence

import (
	"context"

	"github.com/jackc/pgx/v5"
)

// connState is what the fence keeps with a connection.
//
// pgx makes a pgx.Tx only with a round trip of its own, so there is none for a BEGIN in a batch. But a pgx.Tx only passes
// statements to its connection until its Commit or Rollback is called. So one of them serves many transactions.
type connState struct {
	prepares    bool   // the program lets pgx keep prepared statements
	describes   bool   // pgx encodes arguments for the types that the server has named
	preparesAll bool   // pgx prepares a statement anew at each use
	open        pgx.Tx // for the next transaction; nil if there is none
	reading     pgx.Tx // the same for a readTx
	closed      pgx.Tx // rejects all statements

	sent    map[string]bool // the statements of queries that pgx has probably still prepared
	maxSent int
	encoder pgx.ExtendedQueryBuilder // tries the arguments of each load
}

func (s *connState) noteSent(statement string) {
	if len(s.sent) >= s.maxSent && !s.sent[statement] {
		clear(s.sent)
	}
	s.sent[statement] = true
}

const noStatement = ";"

const stateKey = "github.com/leasecache/leasecache/client/sqlfence/pgxfence"

func stateOf(conn *pgx.Conn) *connState {
	data := conn.PgConn().CustomData()
	s, ok := data[stateKey].(*connState)
	if !ok {
		config := conn.Config()
		s = &connState{prepares: config.DefaultQueryExecMode == pgx.QueryExecModeCacheStatement && config.StatementCacheCapacity >= minStatementCache}
		s.describes = config.DefaultQueryExecMode != pgx.QueryExecModeExec && config.DefaultQueryExecMode != pgx.QueryExecModeSimpleProtocol
		s.preparesAll = config.DefaultQueryExecMode == pgx.QueryExecModeDescribeExec
		s.sent = make(map[string]bool)
		s.maxSent = config.DescriptionCacheCapacity / 2 // the program needs the rest
		if config.DefaultQueryExecMode == pgx.QueryExecModeCacheStatement {
			s.maxSent = config.StatementCacheCapacity / 2
		}
		data[stateKey] = s
	}
	return s
}

// minStatementCache has room for BEGIN and the two statements of the check.
const minStatementCache = 3

// nextTx returns the pgx.Tx for a transaction that the caller begins.
func (s *connState) nextTx(ctx context.Context, conn *pgx.Conn) (_ *batchTx, err error) {
	var tx pgx.Tx
	nothing := pgx.TxOptions{BeginQuery: noStatement, CommitQuery: noStatement}
	if s.closed == nil {
		if tx, err = conn.BeginTx(ctx, nothing); err == nil {
			err = tx.Commit(ctx)
		}
		if err != nil {
			return nil, err
		}
		s.closed = tx
	}
	tx, s.open = s.open, nil
	if tx == nil {
		if tx, err = conn.BeginTx(ctx, pgx.TxOptions{BeginQuery: nothing.BeginQuery}); err != nil {
			return nil, err
		}
	}
	return &batchTx{Tx: tx, next: s}, nil
}

// batchTx is a transaction that was begun in a batch.
//
// INVARIANT: after its end, neither it nor anything made from it sends statements. They would run in the transaction
// of another writer, or without a fence.
type batchTx struct {
	pgx.Tx
	next *connState // gets Tx after COMMIT; nil if Tx must be closed, or is
}

func (t *batchTx) Begin(ctx context.Context) (pgx.Tx, error) {
	t.next = nil // the savepoint refers to Tx
	return t.Tx.Begin(ctx)
}

func (t *batchTx) LargeObjects() pgx.LargeObjects {
	t.next = nil // they refer to Tx
	return t.Tx.LargeObjects()
}

func (t *batchTx) Rollback(ctx context.Context) error {
	t.next = nil
	return t.Tx.Rollback(ctx)
}

func (t *batchTx) Commit(ctx context.Context) error {
	if t.next == nil {
		return t.Tx.Commit(ctx)
	}
	tag, err := t.Exec(ctx, "commit")
	t.next.open = t.Tx
	t.Tx = t.next.closed
	t.next = nil
	if err == nil && tag.String() == "ROLLBACK" {
		return pgx.ErrTxCommitRollback
	}
	return err // the pool closes a connection that is still in a transaction
}
