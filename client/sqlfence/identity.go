package sqlfence

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"math/rand/v2"

	"github.com/leasecache/leasecache/client/sqlfence/internal/rules"
)

// Identity returns a random number that Install has stored in the fence's table. Replicas, backups and copies of the
// database have the same one. It is empty if an older release created the table; Install then adds the number.
func (f *Fence) Identity(ctx context.Context) (string, error) {
	id, err := f.d.identity(ctx)
	if err != nil {
		return "", fmt.Errorf("sqlfence: identity: %w", err)
	}
	return id, nil
}

// Instance tells a PostgreSQL database from one that was restored from its dump, which has the same Identity: it returns the oids
// of the database and of the fence's table. Replicas and other physical copies have the same ones. It is empty for MySQL and SQLite.
func (f *Fence) Instance(ctx context.Context) (id string, err error) {
	p, ok := f.d.(*postgres)
	if !ok {
		return "", nil
	}
	err = p.read(ctx, func(tx Conn) error {
		id, err = p.schema.Instance(ctx, pgSession{tx})
		return err
	})
	if err != nil {
		return "", fmt.Errorf("sqlfence: instance: %w", err)
	}
	return id, nil
}

// newIdentity is an INSERT's list of values for the row of the identity. Its token is the number.
func newIdentity() string { return fmt.Sprintf("('%s', 0, %d)", rules.Database, rand.Int64()) }

const identityQuery = `SELECT token FROM leasecache_fence WHERE cluster = '` + rules.Database + `'`

// identityIn returns the identity in the table of MySQL or SQLite.
func identityIn(ctx context.Context, read func(context.Context, func(Conn) error) error) (id string, err error) {
	err = read(ctx, func(tx Conn) error {
		err := tx.QueryRowContext(ctx, identityQuery).Scan(&id)
		if errors.Is(err, sql.ErrNoRows) {
			return nil
		}
		return err
	})
	return id, err
}
