package config

import (
	"errors"
	"fmt"
)

// UsageError reports mistakes in the flags, the environment or the configuration file, one on
// each line. Starting again without correcting them fails again.
type UsageError struct{ Err error }

func (e UsageError) Error() string { return e.Err.Error() }
func (e UsageError) Unwrap() error { return e.Err }

// mistakes collects usage errors, so that the user can correct all of them at once.
type mistakes []error

func (m *mistakes) add(format string, args ...any) { *m = append(*m, fmt.Errorf(format, args...)) }

// err returns a UsageError with all mistakes, nil for none.
func (m mistakes) err() error {
	if len(m) == 0 {
		return nil
	}
	return UsageError{errors.Join(m...)}
}
