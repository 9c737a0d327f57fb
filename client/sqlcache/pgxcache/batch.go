package pgxcache

import (
	"context"
	"errors"
	"slices"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/leasecache/leasecache/client/internal/pgxprivate"
	"github.com/leasecache/leasecache/client/sqlcache/internal/connector"
)

// batchResults are those of pgx, and end with the barrier of their writes.
type batchResults struct {
	pgx.BatchResults
	checkout     *checkout
	rules        *connector.Batch // nil once the batch has ended
	tx           *tx              // nil unless the batch begins a transaction
	hasCallbacks bool
}

func (c *checkout) sendBatch(ctx context.Context, b *pgx.Batch) pgx.BatchResults {
	if !c.prepare(ctx) {
		defer c.showBusy()()
		return c.acquired.SendBatch(ctx, b)
	}
	if slices.ContainsFunc(b.QueuedQueries, func(q *pgx.QueuedQuery) bool { return hasOwnRewriter(q.Arguments) }) {
		c.rules.ForgetSession() // the rewriter will have the connection
	}
	r := &batchResults{checkout: c}
	r.rules = c.rules.SendBatch(ctx, func() (texts []string) {
		r.BatchResults = c.conn.SendBatch(ctx, b)
		for _, queued := range b.QueuedQueries { // pgx has rewritten them
			texts = append(texts, pgxprivate.PreparedText(c.conn, queued.SQL))
			r.hasCallbacks = r.hasCallbacks || queued.Fn != nil
		}
		return texts
	})
	if inner := r.BatchResults.Tx(); inner != nil {
		commitQuery, _ := txOptionsOf(b)
		r.tx = c.newTx(inner, commitQuery)
	}
	c.open = r
	return r
}

// txOptionsOf returns what the program has passed to Batch.BeginTx. If that cannot be found out, the
// result is a commit that counts as a write with all effects.
func txOptionsOf(b *pgx.Batch) (commitQuery string, beginsTx bool) {
	beginsTx, commitQuery, ok := pgxprivate.BatchTx(b)
	if !ok {
		return unknownText + "; COMMIT", false
	}
	return commitQuery, beginsTx
}

func (r *batchResults) Tx() pgx.Tx {
	if r.tx == nil {
		return nil
	}
	return r.tx
}

func (r *batchResults) beforeResult() {
	if r.rules != nil {
		r.rules.BeforeResult()
	}
}

func (r *batchResults) Exec() (pgconn.CommandTag, error) {
	r.beforeResult()
	return r.BatchResults.Exec()
}

func (r *batchResults) Query() (pgx.Rows, error) {
	r.beforeResult()
	return r.BatchResults.Query()
}

func (r *batchResults) QueryRow() pgx.Row {
	r.beforeResult()
	return r.BatchResults.QueryRow()
}

var errUnread = errors.New("the results of the batch were not read to their end")

func (r *batchResults) Close() (err error) {
	if r.hasCallbacks {
		r.beforeResult()
	}
	err = errUnread // if a callback panics
	defer func() { r.end(err) }()
	return r.BatchResults.Close()
}

func (r *batchResults) abandon() { r.end(errUnread) }

func (r *batchResults) end(err error) {
	rules, c := r.rules, r.checkout
	if rules == nil {
		return
	}
	r.rules = nil
	defer c.closedResult()
	if r.tx != nil && !isInTransaction(c.conn) {
		r.tx.hasEnded = true
	}
	rules.End(err, isInTransaction(c.conn))
}
