package demo

import (
	"context"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	testdb "github.com/leasecache/leasecache/internal/test/database"
)

// watchedConn calls wrote after each write.
type watchedConn struct {
	net.Conn
	wrote func()
}

func (c watchedConn) Write(b []byte) (int, error) {
	defer c.wrote()
	return c.Conn.Write(b)
}

// The program pauses after its first message to PostgreSQL, as on a busy machine, and is interrupted meanwhile.
func TestInterruptedLoginLeavesNoSchema(t *testing.T) {
	t.Parallel()
	o, ok := shortRun(t), false
	if o.Postgres, ok = testdb.Postgres.DSN(t); !ok {
		return
	}
	cfg, err := pgx.ParseConfig(o.Postgres)
	require.NoError(t, err)
	const pause = 100 * time.Millisecond
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	var first sync.Once
	dial := cfg.DialFunc
	cfg.DialFunc = func(ctx context.Context, network, addr string) (net.Conn, error) {
		nc, err := dial(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		return watchedConn{nc, func() {
			first.Do(func() { time.Sleep(pause); interrupt() })
			time.Sleep(pause) // the server has time for whatever was sent
		}}, nil
	}
	var made removals
	_, err = createSchemaWith(ctx, cfg, &made)
	require.NoError(t, made.run(ctx))
	requireNothingLeft(t, o)
	require.ErrorIs(t, err, context.Canceled)
}

func TestDatabaseWithAFenceIsRefused(t *testing.T) {
	t.Parallel()
	o, ok := shortRun(t), false
	if o.Postgres, ok = testdb.Postgres.DSN(t); !ok {
		return
	}
	conn, err := pgx.Connect(t.Context(), o.Postgres)
	require.NoError(t, err)
	defer conn.Close(t.Context())
	_, err = conn.Exec(t.Context(), "CREATE TABLE leasecache_fence ()")
	require.NoError(t, err)
	_, err = Run(t.Context(), o)
	require.ErrorContains(t, err, "has public.leasecache_fence: run CREATE DATABASE demo")
	requireNothingLeft(t, o)
}
