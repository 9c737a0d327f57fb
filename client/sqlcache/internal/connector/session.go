package connector

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"io"
	"time"

	"github.com/leasecache/leasecache/internal/sqldeps"
)

// session is the sqldeps.SessionState of a connection. It is a part of each key, so it counts for hits too:
//
//	1: A fills a key. 2: B runs SET search_path. 3: B gets A's rows.
type session struct {
	state string    // empty if nothing can be cached
	read  time.Time // zero if it is unknown
}

// sessionLife is for what changes without a statement that shows it, such as a reload of the server's configuration.
const sessionLife = 10 * time.Second

// sessionState is called only outside of transactions, because their end undoes SET LOCAL.
func (c *conn) sessionState(ctx context.Context) string {
	if time.Since(c.session.read) > sessionLife {
		var state sql.NullString
		if err := (borrowed{c.inner}).Query(ctx, "SELECT "+sqldeps.SessionState, nil, []any{&state}, nil); err != nil {
			return "" // the program's statement will fail too
		}
		c.session = session{state.String, time.Now()}
	}
	return c.session.state
}

// borrowed is a connection of the program as a track.Conn.
type borrowed struct{ inner driverConn }

func (b borrowed) Exec(ctx context.Context, text string) error {
	_, err := b.inner.ExecContext(ctx, text, nil)
	return err
}

func (b borrowed) Count(ctx context.Context, text string) (int64, error) {
	result, err := b.inner.ExecContext(ctx, text, nil)
	if err != nil {
		return 0, err
	}
	return result.RowsAffected()
}

// Query reads one column into a sql.Scanner.
func (b borrowed) Query(ctx context.Context, text string, args, into []any, each func()) error {
	named := make([]driver.NamedValue, len(args))
	for i, arg := range args {
		named[i] = driver.NamedValue{Ordinal: i + 1, Value: arg}
	}
	rows, err := b.inner.QueryContext(ctx, text, named)
	if err != nil {
		return err
	}
	for row := make([]driver.Value, 1); err == nil; {
		if err = rows.Next(row); err == nil {
			err = into[0].(sql.Scanner).Scan(row[0])
		}
		if err == nil && each != nil {
			each()
		}
	}
	if closed := rows.Close(); err == io.EOF {
		return closed
	}
	return err
}

// Discard leaves the program its connection if it can.
func (b borrowed) Discard() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	if b.Exec(ctx, "ROLLBACK") != nil {
		_ = b.inner.Close() // the driver then calls it bad
	}
}

func (borrowed) Lost(error) bool { return false } // package sql takes another one
func (borrowed) Release()        {}
