//go:build !linux

package raftio

import (
	"errors"
	"os"
)

// allocate needs Linux.
func allocate(*os.File, int64) (int64, error) { return 0, errors.ErrUnsupported }
