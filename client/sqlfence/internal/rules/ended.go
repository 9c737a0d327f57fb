package rules

import (
	"context"
	"errors"
)

// Ended returns the error of a transaction whose context may have ended. If it has, the error matches ctx.Err(),
// because each driver has its own errors for that, and they depend on the moment.
func Ended(ctx context.Context, err error) error {
	ended := ctx.Err()
	if err == nil || ended == nil || errors.Is(err, ended) {
		return err
	}
	return &endedError{err, ended}
}

// endedError wraps one error, so that marks such as client.RolledBack stay valid.
type endedError struct{ err, ended error }

func (e *endedError) Error() string        { return e.ended.Error() + ": " + e.err.Error() }
func (e *endedError) Unwrap() error        { return e.err }
func (e *endedError) Is(target error) bool { return target == e.ended }
