package db

import (
	"github.com/spf13/cobra"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/cli"
)

// Fence makes the parent of the commands for the fence in the database.
func Fence(o *cli.Options) *cobra.Command {
	c := &cobra.Command{
		Use:   "fence",
		Short: "Manage the fence: a table in your database that prevents late writers from committing",
		Args:  cobra.NoArgs,
		RunE:  func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	c.AddCommand(newFenceInstall(o), newFenceRun(o), newFenceWatch(o))
	for _, sub := range c.Commands() {
		sub.RunE = cli.MarkFailure(sub.RunE)
	}
	return c
}
