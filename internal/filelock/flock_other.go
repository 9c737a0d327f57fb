//go:build !unix

package filelock

import (
	"errors"
	"os"
)

// On these systems only package clienttest runs a server, which has no files.

func lock(*os.File) error { return errors.ErrUnsupported }

func unlock(*os.File) error { return errors.ErrUnsupported }
