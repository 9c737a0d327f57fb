//go:build !linux

package raftio

import (
	"errors"
	"os"
)

// allocate would reserve disk space for a file, which needs Linux.
func allocate(*os.File, int64) (int64, error) { return 0, errors.ErrUnsupported }
