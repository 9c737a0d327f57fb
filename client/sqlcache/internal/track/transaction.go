package track

import (
	"context"
	"time"

	"github.com/leasecache/leasecache/internal/sqldeps"
)

// transaction only reads, and is on the primary. It is begun by a statement, because the transactions of drivers cannot send the BEGIN that makes
// sure of that.
type transaction struct {
	Conn
	// implicit means that each statement is a transaction of its own, and must have a guard.
	implicit bool
}

const (
	// maxLostConns is how many lost connections of the pool begin discards before it gives up.
	maxLostConns = 10
	endTimeout   = 5 * time.Second
)

var errReplica = unfollowed("the pool leads to a replica, whose rows may be older than an invalidation",
	"connect to the primary, for example with target_session_attrs=read-write")

// ownSettings are for the client's own queries. They give way to locks, so only the program's statement waits for a migration.
const ownSettings = "; " + sqldeps.NoJIT + "; SET LOCAL lock_timeout = '20ms'"

// begin begins a transaction, and runs further statements in it. It returns the number of rows that the last one has selected.
func (pool Pool) begin(ctx context.Context, further string) (_ transaction, rows int64, _ error) {
	for lost := 0; ; lost++ {
		conn, err := pool(ctx)
		if err != nil {
			return transaction{}, 0, err
		}
		tx := transaction{Conn: conn}
		if rows, err = conn.Count(ctx, sqldeps.Begin+further); err == nil {
			return tx, rows, nil
		}
		if sqldeps.State(err) == "0A000" {
			tx.end()
			return transaction{}, 0, errReplica
		}
		again := conn.Lost(err) && ctx.Err() == nil && lost < maxLostConns
		conn.Discard()
		conn.Release()
		if !again {
			return transaction{}, 0, err
		}
	}
}

// commit ends the transaction, also a failed one. ROLLBACK would do as well, but monitoring takes many rollbacks for a fault.
func (tx transaction) commit() {
	if tx.implicit {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), endTimeout)
	defer cancel()
	if err := tx.Exec(ctx, "COMMIT"); err != nil {
		tx.Discard()
	}
}

// end commits, and returns the connection to the pool. It may follow Discard.
func (tx transaction) end() {
	tx.commit()
	tx.Release()
}

// queryRow runs a statement outside of a transaction.
func (pool Pool) queryRow(ctx context.Context, text string, args []any, into ...any) error {
	return pool.use(ctx, func(ctx context.Context, conn Conn) error { return conn.Query(ctx, text, args, into, nil) })
}

// use calls f with a connection, and with another one if that was lost.
func (pool Pool) use(ctx context.Context, f func(context.Context, Conn) error) error {
	for lost := 0; ; lost++ {
		conn, err := pool(ctx)
		if err != nil {
			return err
		}
		err = f(ctx, conn)
		again := err != nil && conn.Lost(err) && ctx.Err() == nil && lost < maxLostConns
		conn.Release()
		if !again {
			return err
		}
	}
}
