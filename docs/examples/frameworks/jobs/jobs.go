// Package jobs runs a River job queue beside cached queries. River gets the bare pool, and the
// program's own code, including its jobs, uses the wrapper.
package jobs

import (
	"context"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/riverqueue/river"
	"github.com/riverqueue/river/riverdriver/riverpgxv5"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlcache"
	"github.com/leasecache/leasecache/client/sqlcache/pgxcache"
)

// Members is a service that confirms each new email address by a background job.
type Members struct {
	DB    *pgxcache.Pool
	Queue *river.Client[pgx.Tx] // start it in the instances that are to run jobs
}

// New returns the service for a pool that was created with pgxcache.Watch. Its jobs call send.
func New(c *client.Client, pool *pgxpool.Pool, send func(email string)) (*Members, error) {
	cached, err := pgxcache.Wrap(c, pool, sqlcache.Options{})
	if err != nil {
		return nil, err
	}
	m := &Members{DB: cached}

	workers := river.NewWorkers()
	river.AddWorker(workers, river.WorkFunc(func(ctx context.Context, job *river.Job[confirmEmail]) error {
		email, err := m.Email(ctx, job.Args.Member) // this is never the address from before ChangeEmail
		if err == nil {
			send(email)
		}
		return err
	}))
	queues := map[string]river.QueueConfig{river.QueueDefault: {MaxWorkers: 10}}
	if m.Queue, err = river.NewClient(riverpgxv5.New(pool), &river.Config{Queues: queues, Workers: workers}); err != nil {
		cached.Close()
		return nil, err
	}
	return m, nil
}

// Email returns a member's address, usually from the cache.
func (m *Members) Email(ctx context.Context, member int64) (email string, err error) {
	err = m.DB.QueryRow(ctx, "SELECT email FROM member WHERE id = $1", member).Scan(&email)
	return email, err
}

// ChangeEmail changes a member's address, and enqueues its confirmation in the same transaction.
func (m *Members) ChangeEmail(ctx context.Context, member int64, email string) error {
	return pgx.BeginFunc(ctx, m.DB, func(tx pgx.Tx) error {
		if _, err := tx.Exec(ctx, "UPDATE member SET email = $2 WHERE id = $1", member, email); err != nil {
			return err
		}
		_, err := m.Queue.InsertTx(ctx, tx, confirmEmail{member}, nil)
		return err
	})
}

// confirmEmail contains the arguments of the job.
type confirmEmail struct{ Member int64 }

func (confirmEmail) Kind() string { return "confirm_email" }
