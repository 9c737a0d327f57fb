package cache

import (
	"errors"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/internal/typed"
)

// Errors for errors.Is, beside those of package client. client.ErrInvalid also means that an id has no key, or that an
// option of New is wrong.
var (
	// ErrNotFound means that there is no such row. It is client.ErrNotFound, so errors.Is also takes it for sql.ErrNoRows and
	// pgx.ErrNoRows.
	ErrNotFound = client.ErrNotFound

	// ErrCodec means that a loaded value cannot be encoded, or cannot be decoded again. Unless the codec has
	// panicked, only a strict client returns it.
	ErrCodec = typed.ErrCodec

	// ErrPanic means that a loader or codec panicked. The text includes the stack.
	ErrPanic = typed.ErrPanic
)

// missingError is the error of a write that has found no row. It wraps one error, so that marks such as client.RolledBack
// stay valid.
type missingError struct{ err error }

func (e *missingError) Error() string        { return e.err.Error() }
func (e *missingError) Unwrap() error        { return e.err }
func (e *missingError) Is(target error) bool { return target == ErrNotFound }

func ofMissing(err error) error {
	if err == nil || !isMissing(err) || errors.Is(err, ErrNotFound) {
		return err
	}
	return &missingError{err}
}

// recovered is deferred to return a panic as an error.
func recovered(err *error) {
	if p := recover(); p != nil {
		*err = typed.Panicked(p)
	}
}
