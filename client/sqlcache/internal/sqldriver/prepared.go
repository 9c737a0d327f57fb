package sqldriver

import (
	"context"
	"database/sql/driver"
	"strings"

	"github.com/leasecache/leasecache/client/sqlcache/internal/connector"
)

func (c *conn) Prepare(text string) (driver.Stmt, error) {
	return c.PrepareContext(context.Background(), text)
}

// PrepareContext asks the server at once, because programs expect its errors here.
func (c *conn) PrepareContext(ctx context.Context, text string) (driver.Stmt, error) {
	text = strings.Clone(text)
	inner, err := c.use().PrepareContext(ctx, text)
	if err != nil {
		return nil, err
	}
	return &prepared{Stmt: inner, conn: c, text: text}, nil
}

// prepared keeps the driver's Exec and Query, which package sql never calls beside those with a context.
type prepared struct {
	driver.Stmt
	conn *conn
	text string
}

// withoutContext is a driver.Stmt that has only those, as that of lib/pq for COPY.
type withoutContext interface {
	Exec([]driver.Value) (driver.Result, error)
	Query([]driver.Value) (driver.Rows, error)
}

func (p *prepared) Close() error {
	p.conn.use()
	return p.Stmt.Close()
}

func (p *prepared) CheckNamedValue(v *driver.NamedValue) error {
	if checker, ok := p.Stmt.(driver.NamedValueChecker); ok {
		return checker.CheckNamedValue(v)
	}
	return p.conn.CheckNamedValue(v)
}

func (p *prepared) ExecContext(ctx context.Context, args []driver.NamedValue) (driver.Result, error) {
	p.conn.use()
	return p.conn.rules.Exec(ctx, p.text, func() (driver.Result, error) {
		if inner, ok := p.Stmt.(driver.StmtExecContext); ok {
			return inner.ExecContext(ctx, args)
		}
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		return withoutContext(p.Stmt).Exec(valuesOf(args))
	})
}

func (p *prepared) QueryContext(ctx context.Context, args []driver.NamedValue) (driver.Rows, error) {
	return p.conn.query(ctx, connector.Call{Text: p.text, Args: args, Sender: p})
}

// Send implements connector.Sender.
func (p *prepared) Send(ctx context.Context, args []driver.NamedValue) (connector.Rows, error) {
	p.conn.use()
	if inner, ok := p.Stmt.(driver.StmtQueryContext); ok {
		return asSent(inner.QueryContext(ctx, args))
	}
	return asSent(withoutContext(p.Stmt).Query(valuesOf(args)))
}

func valuesOf(args []driver.NamedValue) []driver.Value {
	values := make([]driver.Value, len(args))
	for i, arg := range args {
		values[i] = arg.Value
	}
	return values
}
