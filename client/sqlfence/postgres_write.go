package sqlfence

import (
	"context"
	"database/sql"
	"errors"
	"time"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/sqlfence/internal/pgsql"
	"github.com/leasecache/leasecache/client/sqlfence/internal/rules"
)

func (p *postgres) inTx(ctx context.Context, in client.Intents, fn func(Conn) error) error {
	return pgsql.WriteError(p.write(ctx, in, fn))
}

func (p *postgres) write(ctx context.Context, in client.Intents, fn func(Conn) error) error {
	prepares, err := p.prepared.suits(ctx, in)
	if err != nil {
		return beginError(err)
	}
	if prepares {
		err := p.writeAfter(ctx, p.prepared.check, in, fn)
		if !errors.Is(err, errNeedsText) {
			return err
		}
	}
	return p.writeAfter(ctx, p.checkByText, in, fn)
}

func (p *postgres) checkByText(ctx context.Context, tx *sql.Tx, in client.Intents) error {
	return p.schema.Check(ctx, pgSession{tx}, in)
}

// writeAfter runs one transaction, which begins with check.
func (p *postgres) writeAfter(ctx context.Context, check func(context.Context, *sql.Tx, client.Intents) error, in client.Intents, fn func(Conn) error) error {
	begin := func(ctx context.Context) (*sql.Tx, error) {
		return p.db.BeginTx(ctx, &sql.TxOptions{Isolation: p.o.Isolation})
	}
	return runTx(ctx, p.o, begin, p.rolledBack, func(tx *sql.Tx) error {
		if err := check(ctx, tx, in); err != nil {
			return client.RolledBack(err)
		}
		err := fn(tx)
		if err == nil {
			err = rules.Announced(ctx, in, func(in client.Intents) error { return p.checkNow(ctx, tx, in) })
		}
		if err == nil {
			err = ctx.Err()
		}
		if err == nil {
			return nil
		}
		if ended := p.openAfterError(ctx, tx); errors.Is(ended, errEndedByWrite) || errors.Is(ended, sql.ErrTxDone) {
			return errors.Join(errEndedByWrite, err) // a mark on err must not count
		}
		return client.RolledBack(err)
	})
}

func (p *postgres) checkFirst(ctx context.Context, tx ExecQuerier, in client.Intents) error {
	return p.schema.CheckFirst(ctx, pgSession{tx}, in)
}

func (p *postgres) checkNow(ctx context.Context, tx ExecQuerier, in client.Intents) error {
	return p.schema.CheckNow(ctx, pgSession{tx}, in)
}

// stillOpen: after an error, PostgreSQL rejects all statements until the end of the transaction.
func (p *postgres) stillOpen(context.Context, ExecQuerier) error { return nil }

// openAfterError costs a round trip, so a write that succeeds is not asked.
func (p *postgres) openAfterError(ctx context.Context, tx ExecQuerier) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
	defer cancel()
	_, err := tx.ExecContext(ctx, "SAVEPOINT leasecache_open")
	if pgsql.State(err) == "25P01" { // there is no transaction
		return errEndedByWrite
	}
	return err
}

func (p *postgres) mark(err error) error { return pgsql.WriteError(client.RolledBack(err)) }
