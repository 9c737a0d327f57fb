package pgxfence

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/leasecache/leasecache/client"
)

// Batch is a fast path for statements that are known before the transaction begins. Use it when round trips matter, and
// otherwise [Fence.Write]. The statements are sent together with BEGIN and the check of the fence, so the write takes two round
// trips, whatever their number:
//
//	err := stock.Update(ctx, id, fence.Batch(func(b *pgx.Batch) {
//		b.Queue("UPDATE stock SET n = n - 1 WHERE id = $1", id)
//	}))
//
// queue may be called more than once, and must only queue statements. Their callbacks run before COMMIT, and an error of one
// rolls back. The errors are those of InTx.
func (f *Fence) Batch(queue func(*pgx.Batch)) client.WriteFunc {
	return func(ctx context.Context, in client.Intents) error {
		var sent bool
		var result error
		begin := func(ctx context.Context, conn *pgx.Conn, in client.Intents) (pgx.Tx, error) {
			if !f.prepares(conn, in) || len(in.Without()) > 0 {
				return f.begin(ctx, conn, in)
			}
			tx, err := stateOf(conn).nextTx(ctx, conn)
			if err != nil {
				return nil, beginError(err)
			}
			var good int64
			batch := f.checkBatch(in, f.check.Must, &good)
			queue(batch)
			result = conn.SendBatch(ctx, batch).Close()
			sent = good == int64(len(in.Guards()))
			if sent {
				return tx, nil
			}
			// The server has skipped the statements behind the check. The usual way finds the reason.
			rollback(tx)
			if conn.IsClosed() {
				return nil, beginError(result)
			}
			return f.begin(ctx, conn, in)
		}
		return f.write(ctx, in, begin, func(ctx context.Context, tx pgx.Tx) error {
			if sent {
				return result
			}
			var batch pgx.Batch
			queue(&batch)
			return tx.SendBatch(ctx, &batch).Close()
		})
	}
}
