package sqlfence

import (
	"database/sql"
	"errors"
	"slices"
	"sync"
)

// openRows are the rows of the queries on a sql.Conn. A sql.Tx closes what a program has left open when it ends.
// A sql.Conn waits for it, perhaps forever: in Close, and in a statement that finds the connection broken.
type openRows struct {
	mu   sync.Mutex
	list []*sql.Rows
}

var errRowsOpen = errors.New("sqlfence: the rows of an earlier query are open; close them before the next statement")

// add remembers the rows that a query has returned, so that they can be closed later.
func (o *openRows) add(rows *sql.Rows, err error) (*sql.Rows, error) {
	if err != nil {
		return nil, err
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.forgetClosed()
	o.list = append(o.list, rows)
	return rows, nil
}

// none returns an error if rows are open.
func (o *openRows) none() error {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.forgetClosed()
	if len(o.list) > 0 {
		return errRowsOpen
	}
	return nil
}

// forgetClosed drops the closed rows from the list. It must not wait, but does if the program sends a statement while it holds
// sql.RawBytes of rows whose context has ended. database/sql cannot end a sql.Tx then either.
func (o *openRows) forgetClosed() {
	o.list = slices.DeleteFunc(o.list, func(rows *sql.Rows) bool {
		_, err := rows.Columns() // the only method that tells without reading on
		return err != nil
	})
}

func (o *openRows) close() {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, rows := range o.list {
		_ = rows.Close() // if the connection is lost, the next statement fails too
	}
	o.list = nil
}
