package pgxfence

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlfence/internal/pgsql"
)

// begin begins a writer's transaction, and checks the fence in it. After an error, no transaction is open.
func (f *Fence) begin(ctx context.Context, conn *pgx.Conn, in client.Intents) (pgx.Tx, error) {
	if f.prepares(conn, in) {
		tx, err := f.beginPrepared(ctx, conn, in)
		if !pgsql.OtherSession(err) {
			return tx, err
		}
		f.unprepared.Store(true)
	}
	tx, err := conn.BeginTx(ctx, pgx.TxOptions{IsoLevel: level(f.o.Isolation)})
	if err != nil {
		return nil, beginError(err)
	}
	return checked(tx, f.schema.Check(ctx, through(tx), in))
}

// prepares reports whether the check can use prepared statements.
func (f *Fence) prepares(conn *pgx.Conn, in client.Intents) bool {
	n := len(in.Guards())
	return n > 0 && n <= pgsql.MaxPrepared && !f.unprepared.Load() && stateOf(conn).prepares
}

// beginPrepared sends BEGIN and the check together, so that the fence adds no round trip.
func (f *Fence) beginPrepared(ctx context.Context, conn *pgx.Conn, in client.Intents) (pgx.Tx, error) {
	tx, err := stateOf(conn).nextTx(ctx, conn)
	if err != nil {
		return nil, beginError(err)
	}
	var good int64
	err = conn.SendBatch(ctx, f.checkBatch(in, f.check.Good, &good)).Close()
	return checked(tx, f.schema.Checked(ctx, through(tx), in, good, err))
}

// checkBatch returns BEGIN and the statement check for each guard. Their rows are added to good.
func (f *Fence) checkBatch(in client.Intents, check string, good *int64) *pgx.Batch {
	begin := "BEGIN READ WRITE"
	if l := level(f.o.Isolation); l != "" {
		begin += ", ISOLATION LEVEL " + string(l)
	}
	var batch pgx.Batch
	batch.Queue(begin)
	batch.Queue(pgsql.KeepReadOnly)
	guards := in.Guards()
	if len(guards) > 1 {
		for _, g := range guards {
			batch.Queue(f.check.Lock, in.Cluster(), int64(g.Shard))
		}
	}
	count := func(tag pgconn.CommandTag) error {
		*good += tag.RowsAffected()
		return nil
	}
	for _, g := range guards {
		batch.Queue(check, in.Cluster(), int64(g.Shard), int64(g.Token)).Exec(count)
	}
	return &batch
}

// checked returns tx, or rolls it back if its check has failed.
func checked(tx pgx.Tx, err error) (pgx.Tx, error) {
	if err != nil {
		rollback(tx)
		return nil, err
	}
	return tx, nil
}

func beginError(err error) error {
	return fmt.Errorf("sqlfence: begin: %w", pgsql.ExplainReplica(err))
}
