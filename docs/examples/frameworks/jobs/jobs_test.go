package jobs

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	_ "github.com/jackc/pgx/v5/stdlib" // for the harness
	"github.com/riverqueue/river/riverdriver/riverpgxv5"
	"github.com/riverqueue/river/rivermigrate"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlcache/pgxcache"
	"github.com/leasecache/leasecache/internal/test/database"
	"github.com/leasecache/leasecache/internal/test/followed"
)

func TestAJobReadsItsOwnTransaction(t *testing.T) {
	ctx := t.Context()
	w := followed.New(t, database.Postgres, "CREATE TABLE member (id bigint PRIMARY KEY, email text); INSERT INTO member VALUES (1, '0')")
	openPool := func() *pgxpool.Pool {
		config, err := pgxpool.ParseConfig(w.Server.DSN("postgres"))
		require.NoError(t, err)
		pool, err := pgxpool.NewWithConfig(ctx, pgxcache.Watch(config))
		require.NoError(t, err)
		t.Cleanup(pool.Close)
		return pool
	}
	migrator, err := rivermigrate.New(riverpgxv5.New(openPool()), nil)
	require.NoError(t, err)
	_, err = migrator.Migrate(ctx, rivermigrate.DirectionUp, nil)
	require.NoError(t, err)
	w.Start("--bound=1m")

	sent := make(chan string, 1)
	newInstance := func() (*Members, *client.Client) {
		c := w.Client(client.Options{Strict: true})
		m, err := New(c, openPool(), func(email string) { sent <- email })
		require.NoError(t, err)
		t.Cleanup(m.DB.Close)
		return m, c
	}
	web, _ := newInstance()
	worker, workerClient := newInstance()
	require.NoError(t, worker.Queue.Start(context.WithoutCancel(ctx)))
	defer func() { require.NoError(t, worker.Queue.Stop(ctx)) }()

	for round := 1; round <= 5; round++ {
		hits := workerClient.Stats().Hits
		require.Eventually(t, func() bool {
			_, err := worker.Email(ctx, 1)
			return err == nil && workerClient.Stats().Hits > hits
		}, time.Minute, time.Millisecond, "an instance with a running queue has hits")

		resume := w.PauseFollower()
		require.NoError(t, web.ChangeEmail(ctx, 1, fmt.Sprint(round)))
		got := <-sent
		resume()
		require.Equal(t, fmt.Sprint(round), got)
	}
}
