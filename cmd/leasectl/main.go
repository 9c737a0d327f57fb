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
	"io"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/cli"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	// The first signal ends the command cleanly; a second one kills the process, in case that hangs.
	context.AfterFunc(ctx, stop)
	hideDSNs()
	os.Exit(run(ctx, os.Args[1:], os.Stdout, os.Stderr))
}

// run executes the command line and returns the exit code.
func run(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	root := newRoot()
	root.SetArgs(keepComments(args))
	root.SetOut(stdout)
	root.SetErr(stderr)
	return cli.Report(stderr, root.ExecuteContext(ctx))
}

// keepComments puts a space before a statement for explain that begins with a comment of SQL, which would be taken for a flag.
func keepComments(args []string) []string {
	args = slices.Clone(args)
	for i, arg := range args {
		if strings.HasPrefix(arg, "--") && strings.ContainsAny(strings.TrimSpace(arg), "\r\n") && !strings.HasPrefix(arg, "--postgres=") && slices.Contains(args[:i], "explain") {
			args[i] = " " + arg
		}
	}
	return args
}
