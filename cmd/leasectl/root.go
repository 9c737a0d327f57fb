package main

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/cli"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/render"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/verbs/db"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/verbs/diagnose"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/verbs/keys"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/verbs/nodes"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/verbs/security"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/verbs/tryout"
	"github.com/leasecache/leasecache/internal/build"
)

func newRoot() *cobra.Command {
	o := &cli.Options{}
	root := &cobra.Command{
		Use:   "leasectl",
		Short: "Inspect and operate a running leasecached, and run a demo",
		Long: `Inspect and operate a running leasecached, and run a demo.

"leasectl demo" needs no server: it shows within seconds how a cache becomes stale, and how leases and intents prevent that.
Most other commands connect to the node given by --server.`,
		SilenceErrors: true, // run prints them
		SilenceUsage:  true,
	}
	o.Register(root)
	group := func(title string, commands ...*cobra.Command) {
		root.AddGroup(&cobra.Group{ID: title, Title: title})
		for _, c := range commands {
			c.GroupID = title
		}
		root.AddCommand(commands...)
	}
	group("Try it:", tryout.Demo(o), tryout.Cluster(), tryout.Bench(o))
	group("Set up the database:", db.Fence(o), db.Follow(o))
	group("Find what is wrong:", diagnose.Doctor(o), diagnose.Top(o), diagnose.Status(o), diagnose.HotKeys(o),
		diagnose.Leases(o), diagnose.Intents(o), diagnose.Doubts(o), diagnose.Verify(o))
	group("Keys:", keys.Keys(o), keys.Get(o), keys.Inspect(o), keys.Trace(o), keys.Watch(o), keys.Invalidate(o), keys.Flush(o))
	group("Nodes and shards:", nodes.Nodes(o), nodes.Shards(o), nodes.Disk(o), nodes.Move(o), nodes.Moves(o),
		nodes.Durable(o), nodes.Drain(o), nodes.Set(o), nodes.Forget(o), nodes.Recover(o))
	group("Access:", security.CA(o), security.User(o))
	root.AddCommand(newVersion(o))
	root.SetFlagErrorFunc(func(c *cobra.Command, err error) error {
		return fmt.Errorf("%w (%s --help lists the flags)", err, c.CommandPath())
	})
	root.Version = build.Version() // gives the flag --version
	root.SetVersionTemplate(build.Line("leasectl"))
	for _, c := range root.Commands() {
		if c.RunE != nil { // otherwise it only has subcommands
			c.RunE = cli.MarkFailure(c.RunE)
		}
	}
	return root
}

func newVersion(o *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Print the version of leasectl; status shows the server's version",
		Args:  cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if o.JSON() {
				return render.JSON(c.OutOrStdout(), map[string]string{"version": build.Version()})
			}
			_, err := io.WriteString(c.OutOrStdout(), build.Line("leasectl"))
			return err
		},
	}
}
