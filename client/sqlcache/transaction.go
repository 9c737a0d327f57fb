package sqlcache

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"time"

	"github.com/leasecache/leasecache/internal/sqldeps"
)

// transaction only reads, and is on the primary. It is no sql.Tx, because drivers cannot send the BEGIN that makes sure of that.
type transaction struct{ *sql.Conn }

const (
	// maxLostConns is how many lost connections of the pool begin discards before it gives up.
	maxLostConns = 10
	endTimeout   = 5 * time.Second
)

var errReplica = unfollowed("the pool leads to a replica, whose rows may be older than an invalidation",
	"connect to the primary, for example with target_session_attrs=read-write")

// begin also runs check, which is empty or further statements.
func (db *DB) begin(ctx context.Context, check string) (transaction, error) {
	for lost := 0; ; lost++ {
		conn, err := db.pool.Conn(ctx)
		if err != nil {
			return transaction{}, err
		}
		tx := transaction{conn}
		if _, err = conn.ExecContext(ctx, sqldeps.Begin+check); err == nil {
			return tx, nil
		}
		if sqldeps.State(err) == "0A000" {
			tx.end()
			return transaction{}, errReplica
		}
		if tx.discard(); !errors.Is(err, driver.ErrBadConn) || lost == maxLostConns {
			return transaction{}, err
		}
	}
}

// end returns the connection to the pool. It may follow discard.
func (tx transaction) end() {
	ctx, cancel := context.WithTimeout(context.Background(), endTimeout)
	defer cancel()
	if _, err := tx.ExecContext(ctx, "ROLLBACK"); err != nil {
		tx.discard()
	}
	_ = tx.Close() // an error means that the connection is already gone
}

// discard closes the connection instead.
func (tx transaction) discard() { _ = tx.Raw(func(any) error { return driver.ErrBadConn }) }
