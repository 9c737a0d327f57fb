package connector

import (
	"context"
	"database/sql/driver"
	"strings"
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
	return &prepared{Stmt: inner, conn: c, statement: c.connector.statements.get(text), text: text}, nil
}

// prepared keeps the driver's Exec and Query, which package sql never calls beside those with a context.
type prepared struct {
	driver.Stmt
	conn      *conn
	statement *statement
	text      string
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

func (p *prepared) ExecContext(ctx context.Context, args []driver.NamedValue) (result driver.Result, err error) {
	p.conn.beforeStatement(ctx, p.statement)
	if inner, ok := p.Stmt.(driver.StmtExecContext); ok {
		result, err = inner.ExecContext(ctx, args)
	} else if err = ctx.Err(); err == nil {
		result, err = withoutContext(p.Stmt).Exec(valuesOf(args))
	}
	p.conn.executed(ctx, p.statement, result, err)
	return result, err
}

func (p *prepared) QueryContext(ctx context.Context, args []driver.NamedValue) (driver.Rows, error) {
	q := query{conn: p.conn, statement: p.statement, text: p.text, args: args, prepared: p}
	return q.run(ctx)
}

func (p *prepared) send(ctx context.Context, args []driver.NamedValue) (driver.Rows, error) {
	if inner, ok := p.Stmt.(driver.StmtQueryContext); ok {
		return inner.QueryContext(ctx, args)
	}
	return withoutContext(p.Stmt).Query(valuesOf(args))
}

func valuesOf(args []driver.NamedValue) []driver.Value {
	values := make([]driver.Value, len(args))
	for i, arg := range args {
		values[i] = arg.Value
	}
	return values
}
