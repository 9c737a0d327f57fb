package node

import (
	"fmt"
	"os"
	"strings"

	"github.com/leasecache/leasecache/cmd/leasecached/internal/config"
)

// Main runs the node as the only one of this process: it reads the settings from args, serves
// until SIGTERM or SIGINT, prints any error, and returns the exit code.
func (c *Command) Main(args []string) int {
	err := c.execute(c.handleSignals(), args)
	c.printError(args, err)
	return ExitCode(err)
}

// ServeUntilSignal is Main for a caller that has called Configure and reports the error itself.
// The given signals stop the node, too.
func (c *Command) ServeUntilSignal(more ...os.Signal) error {
	return c.serve(c.handleSignals(more...))
}

// printError writes why the program ends, as a log line if the log is in JSON.
func (c *Command) printError(args []string, err error) {
	text := ErrorLine(err)
	if text == "" {
		return
	}
	if c.Config.LogFormat == "" { // ParseFlags failed, but --log-format may still be valid
		cfg, _, _ := config.Read(args, c.environ, c.FlagHint)
		c.Configure(cfg)
	}
	for line := range strings.SplitSeq(text, "\n") {
		if c.Config.LogFormat == "json" {
			c.log.Error(line)
		} else {
			fmt.Fprintln(c.stderr, "leasecached: "+line)
		}
	}
}
