package pgxcache

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/leasecache/leasecache/client/sqlcache/internal/track"
)

// ownStatements runs the statements that only the cache needs.
type ownStatements struct{ conn *pgx.Conn }

// modeOf asks a connection, because a pool of pgxpool.New2 does not know its mode.
func modeOf(conn *pgx.Conn) pgx.QueryExecMode {
	const key = "leasecache.pgxcache.mode"
	data := conn.PgConn().CustomData()
	mode, ok := data[key].(pgx.QueryExecMode)
	if !ok {
		mode = conn.Config().DefaultQueryExecMode
		data[key] = mode
	}
	return mode
}

func (s ownStatements) SendsAtOnce() bool { return modeOf(s.conn) != pgx.QueryExecModeDescribeExec }

func (s ownStatements) Exec(ctx context.Context, text string) error {
	_, err := s.conn.Exec(ctx, text)
	return err
}

func (s ownStatements) Count(ctx context.Context, text string) (int64, error) {
	tag, err := s.conn.Exec(ctx, text)
	return tag.RowsAffected(), err
}

func (s ownStatements) Query(ctx context.Context, text string, args, into []any, each func()) error {
	if len(args) == 0 && !s.SendsAtOnce() { // this statement may be outside of a transaction
		args = []any{pgx.QueryExecModeExec}
	}
	found, _ := s.conn.Query(ctx, text, args...) // found has the error
	_, err := pgx.ForEachRow(found, into, func() error {
		if each != nil {
			each()
		}
		return nil
	})
	return err
}

func (s ownStatements) QueryOnce(ctx context.Context, text string, into []any) error {
	return s.Query(ctx, text, []any{max(pgx.QueryExecModeExec, modeOf(s.conn))}, into, nil) // the lower modes describe it first
}

// Discard closes the connection, which the pool then drops.
func (s ownStatements) Discard() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	_ = s.conn.Close(ctx)
}

// pooled implements track.Conn.
type pooled struct {
	ownStatements
	acquired *pgxpool.Conn
}

func connsOf(pool *pgxpool.Pool) track.Pool {
	return func(ctx context.Context) (track.Conn, error) {
		acquired, err := pool.Acquire(ctx)
		if err != nil {
			return nil, err
		}
		return pooled{ownStatements{acquired.Conn()}, acquired}, nil
	}
}

func (c pooled) Lost(error) bool { return c.conn.IsClosed() }
func (c pooled) Release()        { c.acquired.Release() }
