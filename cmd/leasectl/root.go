package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/adminclient"
	"github.com/leasecache/leasecache/internal/build"
)

// options are the global flags.
type options struct {
	adminclient.Client
	output string
}

// serverVariable is the environment variable with the default of --server.
const serverVariable = "LEASECTL_SERVER"

func (o *options) json() bool { return o.output == "json" }

// validate checks the global flags.
func (o *options) validate() error {
	if o.output != "text" && o.output != "json" {
		return fmt.Errorf("-o %s: use text or json", o.output)
	}
	_, port, err := net.SplitHostPort(o.Server)
	if err == nil {
		_, err = strconv.ParseUint(port, 10, 16)
	}
	if err != nil {
		name := "--server"
		if o.Server == os.Getenv(serverVariable) {
			name = serverVariable
		}
		return fmt.Errorf("%s %s: use HOST:ADMINPORT, such as 127.0.0.1:11212", name, o.Server)
	}
	if o.Timeout <= 0 {
		return fmt.Errorf("--timeout %v: use a duration such as 5s", o.Timeout)
	}
	return nil
}

func newRoot() *cobra.Command {
	o := &options{}
	root := &cobra.Command{
		Use:   "leasectl",
		Short: "Inspect and operate a running leasecached, and run a demo",
		Long: `Inspect and operate a running leasecached, and run a demo.

"leasectl demo" needs no server: it shows within seconds how a cache becomes stale, and how leases and intents prevent that.
Most other commands connect to the node given by --server.`,
		SilenceErrors:     true, // run prints them
		SilenceUsage:      true,
		PersistentPreRunE: func(*cobra.Command, []string) error { return o.validate() },
	}
	root.PersistentFlags().StringVar(&o.Server, "server", cmp.Or(os.Getenv(serverVariable), "127.0.0.1:11212"), "admin address of a leasecached, HOST:ADMINPORT; or set "+serverVariable)
	root.PersistentFlags().DurationVar(&o.Timeout, "timeout", 5*time.Second, "how long to wait for a node that does not reply; some commands then wait for the rest of the cluster")
	root.PersistentFlags().StringVarP(&o.output, "output", "o", "text", "output format: text, or json for the server's unchanged reply")
	o.AddFlags(root.PersistentFlags())
	completeGlobalFlags(root)
	group := func(title string, commands ...*cobra.Command) {
		root.AddGroup(&cobra.Group{ID: title, Title: title})
		for _, c := range commands {
			c.GroupID = title
		}
		root.AddCommand(commands...)
	}
	group("Find what is wrong:", newDoctor(o), newTop(o), newStatus(o), newHotKeys(o), newLeases(o), newIntents(o), newDoubts(o), newVerify(o))
	group("Keys:", newKeys(o), newGet(o), newInspect(o), newTrace(o), newWatch(o), newInvalidate(o), newFlush(o), newFence(o), newFollow(o))
	group("Nodes and shards:", newNodes(o), newShards(o), newDisk(o), newMove(o), newMoves(o), newDrain(o), newSet(o), newForget(o), newRecover(o))
	group("Access:", newCA(o), newUser(o))
	group("Try it:", newDemo(o), newCluster(), newBench(o))
	root.AddCommand(newVersion())
	root.SetFlagErrorFunc(func(c *cobra.Command, err error) error {
		return fmt.Errorf("%w (%s --help lists the flags)", err, c.CommandPath())
	})
	root.Version = build.Version() // gives the flag --version
	root.SetVersionTemplate(build.Line("leasectl"))
	for _, c := range root.Commands() {
		if c.RunE != nil { // otherwise it only has subcommands
			c.RunE = markFailure(c.RunE)
		}
	}
	return root
}

// exactly requires n arguments. Its error shows the command's usage.
func exactly(n int) cobra.PositionalArgs {
	return func(c *cobra.Command, args []string) error {
		if len(args) != n {
			return fmt.Errorf("%w: use `%s %s`", errUsage, c.Parent().CommandPath(), c.Use)
		}
		return nil
	}
}

func newVersion() *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Print the version of leasectl; status shows the server's version",
		Args:  cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			_, err := io.WriteString(c.OutOrStdout(), build.Line("leasectl"))
			return err
		},
	}
}

// markFailure marks the errors of a command as failures, unless they are errors in the command line.
func markFailure(f func(*cobra.Command, []string) error) func(*cobra.Command, []string) error {
	return func(c *cobra.Command, args []string) error {
		err := f(c, args)
		if err == nil || errors.Is(err, errUsage) {
			return err
		}
		return &failure{err}
	}
}
