package sqlfence

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"io"
	"testing"

	"github.com/stretchr/testify/require"
)

type stateError string

func (e stateError) Error() string    { return "SQLSTATE " + string(e) }
func (e stateError) SQLState() string { return string(e) }

// TestSchedule_U3_RollbackErrorsOfPostgres checks errors of COMMIT, as drivers return them.
func TestSchedule_U3_RollbackErrorsOfPostgres(t *testing.T) {
	p := &postgres{}
	for _, state := range []string{"40001", "40P01", "23503", "23505", "23514", "22012", "25P02", "42501", "44000", "P0001"} {
		require.True(t, p.rolledBack(stateError(state)), state)
		require.True(t, p.rolledBack(fmt.Errorf("commit: %w", stateError(state))), state)
	}
	for _, state := range []string{"", "4", "25P03", "25P04", "40003", "08000", "08003", "08006", "08007", "57P01", "57P02", "57P03", "57014", "53100", "53300", "58030", "XX000", "01000", "00000", "55P03"} {
		require.False(t, p.rolledBack(stateError(state)), state)
	}
	for _, err := range []error{
		driver.ErrBadConn, sql.ErrTxDone, sql.ErrConnDone, context.Canceled, context.DeadlineExceeded, io.EOF, io.ErrUnexpectedEOF, errors.New("?"),
	} {
		require.False(t, p.rolledBack(err), err)
	}
	custom := &postgres{o: Options{RolledBack: func(err error) bool { return err == io.EOF }}}
	require.True(t, custom.rolledBack(io.EOF))
	require.False(t, custom.rolledBack(io.ErrUnexpectedEOF))
}

type mysqlError struct {
	Number   uint16
	SQLState [5]byte
}

func (e *mysqlError) Error() string { return fmt.Sprint("Error ", e.Number) }

// TestSchedule_U3_RollbackErrorsOfMySQL: the same for MySQL, whose driver has the number in a field.
func TestSchedule_U3_RollbackErrorsOfMySQL(t *testing.T) {
	m := &mysql{}
	for _, number := range []uint16{1213, 3101} {
		require.True(t, m.rolledBack(fmt.Errorf("commit: %w", &mysqlError{Number: number})), number)
	}
	for _, number := range []uint16{0, 1180, 1205, 1317, 1969, 2006, 2013, 3024} {
		require.False(t, m.rolledBack(&mysqlError{Number: number}), number)
	}
	for _, err := range []error{driver.ErrBadConn, sql.ErrTxDone, context.DeadlineExceeded, io.EOF, errors.New("?")} {
		require.False(t, m.rolledBack(err), err)
	}
	custom := &mysql{o: Options{RolledBack: func(err error) bool { return err == io.EOF }}}
	require.True(t, custom.rolledBack(io.EOF))
}
