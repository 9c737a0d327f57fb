package sqldeps

import (
	"context"
	"database/sql"
	"errors"
	"reflect"
	"strings"
)

// Session is a connection of any driver.
type Session interface {
	// Exec runs one or more statements without arguments.
	Exec(ctx context.Context, text string) error
	// Query scans each row into the same variables, and then calls each, unless that is nil.
	Query(ctx context.Context, text string, args, into []any, each func()) error
}

// SQLSession is the Session of package sql.
type SQLSession struct{ *sql.Conn }

// Exec implements Session.
func (s SQLSession) Exec(ctx context.Context, text string) error {
	_, err := s.ExecContext(ctx, text)
	return err
}

// Query implements Session.
func (s SQLSession) Query(ctx context.Context, text string, args, into []any, each func()) error {
	rows, err := s.QueryContext(ctx, text, args...)
	if err != nil {
		return err
	}
	defer rows.Close()
	for rows.Next() {
		if err := rows.Scan(into...); err != nil {
			return err
		}
		if each != nil {
			each()
		}
	}
	return rows.Err()
}

// State returns the SQLSTATE of an error of pgx or lib/pq, or "".
func State(err error) string {
	var e interface{ SQLState() string }
	if errors.As(err, &e) {
		return e.SQLState()
	}
	return ""
}

// HasPosition reports whether an error of the server names a place in the statement. Both drivers have that in a field.
func HasPosition(err error) bool {
	var e interface{ SQLState() string }
	if !errors.As(err, &e) {
		return false
	}
	fields := reflect.Indirect(reflect.ValueOf(e))
	if fields.Kind() != reflect.Struct {
		return false
	}
	position := fields.FieldByName("Position")
	return position.IsValid() && !position.IsZero()
}

// IsRejection reports whether the server has refused a statement, and kept its connection.
func IsRejection(err error) bool {
	state := State(err)
	return state != "" && !strings.HasPrefix(state, "08") && !strings.HasPrefix(state, "57P")
}
