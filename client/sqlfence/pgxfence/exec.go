package pgxfence

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/internal/retain"
	"github.com/leasecache/leasecache/client/sqlfence/internal/pgsql"
	"github.com/leasecache/leasecache/client/sqlfence/internal/rules"
)

// Exec is a fast path for one statement whose result is not needed. Use it when round trips matter, and otherwise [Fence.Write].
// The statement is sent together with BEGIN, the check of the fence and COMMIT, so the write takes one round trip:
//
//	err := products.Update(ctx, id, fence.Exec("UPDATE product SET price = $1 WHERE id = $2", price, id))
//
// The errors are those of InTx. But COMMIT is under way from the start, as without an explicit transaction. So if the context ends or
// the connection is lost while the statement runs, the outcome is unknown, and the keys are not cached until their intents have
// expired and are fenced. For a statement that may wait long for a lock, use Batch, or set PostgreSQL's lock_timeout. An argument
// that pgx cannot encode is a rollback, because the statement is not sent.
//
// Exec copies the statement and its arguments at once, except the slices and maps of a struct, and the target of a pointer that is no
// string. Do not change an argument until Update has returned.
func (f *Fence) Exec(sql string, args ...any) client.WriteFunc {
	sql = strings.Clone(sql)
	args = retain.Value(args)
	return func(ctx context.Context, in client.Intents) error {
		if err := rules.Writer(ctx, in); err != nil {
			return err
		}
		err := f.gate.Write(ctx, func(ctx context.Context) error { return f.execAtOnce(ctx, in, sql, args) })
		if errors.Is(err, errNotAtOnce) {
			return f.Batch(func(b *pgx.Batch) { b.Queue(sql, args...) })(ctx, in)
		}
		return rules.Outcome(in, rules.Ended(ctx, pgsql.WriteError(err)))
	}
}

// errNotAtOnce means that the statement has not run, and needs a transaction in several steps.
var errNotAtOnce = errors.New("sqlfence: the write needs more than one round trip")

func (f *Fence) execAtOnce(ctx context.Context, in client.Intents, sql string, args []any) error {
	switch announced, err := in.OpenAnnounced(ctx); {
	case err != nil:
		return err
	case len(announced.Guards()) > 0 || len(in.Without()) > 0:
		return errNotAtOnce
	}
	conn, err := f.pool.Acquire(ctx)
	if err != nil {
		return client.RolledBack(beginError(err))
	}
	defer conn.Release()
	if !f.prepares(conn.Conn(), in) {
		return errNotAtOnce
	}
	var good int64
	executed := false
	batch := f.checkBatch(in, f.check.Must, &good)
	batch.Queue(sql, args...).Exec(func(pgconn.CommandTag) error {
		executed = true
		return nil
	})
	batch.Queue("COMMIT")
	err = conn.SendBatch(ctx, batch).Close()
	switch c := conn.Conn().PgConn(); {
	case executed:
		return rules.Commit(pgsql.GivenUp(err, ctx.Err()), f.rolledBack)
	case c.IsClosed() || pgsql.State(err) == "" || pgsql.Fatal(err):
		if notSent(err) {
			return client.RolledBack(err)
		}
		// Replies may have been lost, and a proxy may have put its own error in their place.
		return rules.Commit(err, func(error) bool { return false })
	case c.TxStatus() != 'I': // the server has skipped all statements after the error
		rollback(bareTx{c})
	}
	if good < int64(len(in.Guards())) {
		return errNotAtOnce // the usual way finds the reason
	}
	return client.RolledBack(err)
}

// notSent reports whether pgx has given up a batch before it came to the statement's execution and to the COMMIT behind it:
// it could not encode an argument, or resolve named ones, or the arguments do not fit into a message of the protocol.
func notSent(err error) bool {
	var preprocessing interface{ SQL() string } // pgx.ErrPreprocessingBatch
	return errors.As(err, &preprocessing) ||
		slices.ContainsFunc(notSentPrefixes, func(prefix string) bool { return strings.HasPrefix(err.Error(), prefix) })
}

// notSentPrefixes begin the errors for notSent that have no exported type.
var notSentPrefixes = []string{
	"rewrite query failed: ",                                                   // a pgx.QueryRewriter, such as pgx.NamedArgs, returned an error
	"write failed: too many parameter", "write failed: message body too large", // pgx discards the whole batch
}

// bareTx is a transaction without a pgx.Tx.
type bareTx struct{ conn *pgconn.PgConn }

func (t bareTx) Rollback(ctx context.Context) error { return t.conn.Exec(ctx, "ROLLBACK").Close() }
