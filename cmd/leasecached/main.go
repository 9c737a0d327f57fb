package main

import (
	"os"

	"github.com/leasecache/leasecache/cmd/leasecached/internal/node"
	"github.com/leasecache/leasecache/cmd/leasecached/internal/standin"
)

func main() {
	abortOnCrash()
	args := os.Args[1:]
	if len(args) > 0 && args[0] == standin.Name {
		os.Exit(standin.Main(args[1:], os.Stdout, os.Stderr))
	}
	c := node.NewCommand(os.Environ(), os.Stdout, os.Stderr)
	c.FlagHint = standin.Hint(args)
	os.Exit(c.Main(args))
}
