package node

import (
	"errors"
	"strings"

	"github.com/leasecache/leasecache/cmd/leasecached/internal/config"
	"github.com/leasecache/leasecache/server"
	"github.com/leasecache/leasecache/shard/consensus"
	"github.com/leasecache/leasecache/shard/single"
)

// errPrinted ends the program successfully after --help, --version and --check-config.
var errPrinted = errors.New("printed")

// ExitCode is 2 for errors that the user has to correct, 1 for all others, and 0 for
// success.
func ExitCode(err error) int {
	var usage config.UsageError
	var mismatch *consensus.Mismatch
	switch {
	case err == nil, errors.Is(err, errPrinted):
		return 0
	case errors.As(err, &usage), errors.As(err, &mismatch), errors.Is(err, single.ErrSettings), errors.Is(err, server.ErrMemory),
		errors.Is(err, consensus.ErrDamaged):
		return 2
	}
	return 1
}

// ErrorLine returns the text of an error for stderr. That is one line, except that each mistake
// in the settings has its own. It is empty if ExitCode is 0.
func ErrorLine(err error) string {
	var usage config.UsageError
	switch {
	case err == nil || errors.Is(err, errPrinted):
		return ""
	case errors.As(err, &usage):
		return err.Error()
	}
	return strings.ReplaceAll(err.Error(), "\n", "; ")
}
