// Command leasectl inspects and operates a running leasecached through its admin port ([api]). Some commands do more: fence and follow connect to
// a database, recover changes the data directory of a stopped node, and demo and cluster start servers of their own.
//
// Exit codes: 0 success; 1 failure, or a broken promise in the demo, with the reason in one sentence on standard error; 2 an error in
// the command line; 3 and 4 findings of verify and bench.
//
// [api]: https://pkg.go.dev/github.com/leasecache/leasecache/server/admin/api
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/render"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	// The first signal ends the command cleanly; a second one kills the process, in case that hangs.
	context.AfterFunc(ctx, stop)
	os.Exit(run(ctx, os.Args[1:], os.Stdout, os.Stderr))
}

// run executes the command line and returns the exit code.
func run(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	root := newRoot()
	root.SetArgs(args)
	root.SetOut(stdout)
	root.SetErr(stderr)
	err := root.ExecuteContext(ctx)
	if err == nil {
		return 0
	}
	if code := exitCode(0); errors.As(err, &code) {
		return int(code)
	}
	if !errors.Is(err, errSilent) {
		fmt.Fprintf(stderr, "leasectl: %s\n", render.OneLine(err))
	}
	if failed := (*failure)(nil); errors.As(err, &failed) {
		return 1
	}
	return 2
}

// failure marks errors of a command's work. All others, such as cobra's own, are errors in the command line.
type failure struct{ err error }

func (f *failure) Error() string { return f.err.Error() }
func (f *failure) Unwrap() error { return f.err }

// errSilent is a failure that the output has already reported.
var errSilent = errors.New("exit code 1")

// errUsage marks an error in the command line that a command found.
var errUsage = errors.New("bad usage")

// exitCode is a finding that the output has already reported, and that scripts must distinguish from a failure.
type exitCode int

func (c exitCode) Error() string { return fmt.Sprintf("exit code %d", int(c)) }
