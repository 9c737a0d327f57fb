package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/follow"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/render"
)

const printUsage = "only print the SQL, and change nothing"

func newFollowInstall(o *options) *cobra.Command {
	var f followed
	var printOnly bool
	c := f.command(&cobra.Command{
		Use:   "install",
		Short: "Check a mapping, and publish the changes of its tables",
		Long: `Check the mapping against the database, and create a publication of its tables. A table whose keys need columns outside its
primary key gets REPLICA IDENTITY FULL. Connect as the owner of the tables. Repeat the command when the mapping changes.`,
	}, func(c *cobra.Command) error {
		plan, err := f.PlanInstall(c.Context())
		if err != nil {
			return err
		}
		defer plan.Close()
		for _, r := range f.rules {
			if r.From == nil && !r.Ignore {
				plan.Notes = append(plan.Notes, r.Key+" is not followed, because its rule has no from")
			}
		}
		if printOnly {
			return o.showPlan(c, plan, "")
		}
		if err := plan.Execute(c.Context()); err != nil {
			return err
		}
		return o.showPlan(c, plan, "the publication "+f.Publication()+" is installed; now start `leasectl follow run`")
	})
	c.Flags().BoolVar(&printOnly, "print", false, printUsage)
	return c
}

func newFollowUninstall(o *options) *cobra.Command {
	var f followed
	var printOnly bool
	c := f.command(&cobra.Command{
		Use:   "uninstall",
		Short: "Stop following: drop the publication, and restore the replica identities",
	}, func(c *cobra.Command) error {
		plan, err := f.PlanUninstall(c.Context())
		if err != nil {
			return err
		}
		defer plan.Close()
		if printOnly {
			return o.showPlan(c, plan, "")
		}
		if err := plan.Execute(c.Context()); err != nil {
			return err
		}
		return o.showPlan(c, plan, "the keys are no longer followed")
	})
	c.Flags().BoolVar(&printOnly, "print", false, printUsage)
	return c
}

// showPlan prints the statements of a plan. result is empty if they were not executed.
func (o *options) showPlan(c *cobra.Command, plan *follow.Plan, result string) error {
	for _, note := range plan.Notes {
		c.PrintErrln("note:", note)
	}
	if o.json() {
		return render.JSON(c.OutOrStdout(), map[string]any{"statements": append([]string{}, plan.Statements...), "executed": result != ""})
	}
	lines := slices.Clone(plan.Statements)
	switch {
	case result != "":
	case len(lines) == 0:
		result = "-- the database needs no change"
	default:
		lines, result = append([]string{"BEGIN", "SET LOCAL lock_timeout = '2s'"}, lines...), "COMMIT;"
	}
	_, err := fmt.Fprintln(c.OutOrStdout(), strings.Join(append(lines, result), ";\n"))
	return err
}
