package db

import (
	"fmt"
	"os"
	"slices"

	"github.com/spf13/cobra"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/cli"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/database"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/follow"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/follow/mysql"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/follow/postgres"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/mapping"
)

// Follow returns the command follow.
func Follow(o *cli.Options) *cobra.Command {
	c := &cobra.Command{
		Use:   "follow",
		Short: "Invalidate whatever any program changes in the database",
		Long: `Read the change log of PostgreSQL, MySQL or MariaDB, and invalidate the keys of each changed row, whichever program wrote it.

For the cached queries of the Go client, which need PostgreSQL, the mapping only lists the tables:

  tables = ["public.*"]

For keys of your own, it has a rule for each kind of key. "from" lists the tables whose rows make those keys:

  [[rule]]
  key   = "product:{id:int}"
  query = "SELECT name, cents FROM product WHERE id = {id}"
  from  = [{ table = "product" }]`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	c.AddCommand(newFollowInstall(o), newFollowRun(o), newFollowWait(o), newFollowExplain(o), newFollowUninstall(o))
	for _, sub := range c.Commands() {
		sub.RunE = cli.MarkFailure(sub.RunE)
	}
	return c
}

// followed has the arguments that the commands of follow share.
type followed struct {
	follow.Mapping
	flags cli.DatabaseFlags
	db    follow.Database
	rules []*mapping.Rule
}

// command completes a command that takes a mapping and a database.
func (f *followed) command(c *cobra.Command, run func(*cobra.Command) error) *cobra.Command {
	c.Use, c.Args = c.Use+" MAPPING (--postgres DSN | --mysql DSN)", cli.Exactly(1)
	f.flags.RegisterServers(c)
	c.RunE = func(c *cobra.Command, args []string) error {
		if err := f.prepare(args[0]); err != nil {
			return err
		}
		return run(c)
	}
	return c
}

// prepare checks the DSN, and reads the mapping if there is one.
func (f *followed) prepare(file ...string) error {
	switch err := f.flags.UseEnvironment(); {
	case err != nil:
		return err
	case f.flags.Given() != 1:
		return fmt.Errorf("%w: name the database with either --postgres DSN or --mysql DSN, or set LEASECTL_POSTGRES or LEASECTL_MYSQL", cli.ErrUsage)
	case f.flags.MySQL != "":
		config, err := database.ParseMySQL(f.flags.MySQL)
		if err != nil {
			return fmt.Errorf("%w: --mysql: %w", cli.ErrUsage, err)
		}
		f.db = &mysql.Database{Mapping: &f.Mapping, Config: config}
	default:
		config, err := database.ParsePostgres(f.flags.Postgres)
		if err != nil {
			return fmt.Errorf("%w: --postgres: %w", cli.ErrUsage, err)
		}
		f.db = &postgres.Database{Mapping: &f.Mapping, Config: config}
	}
	if len(file) == 0 {
		return nil
	}
	return f.read(file[0])
}

func (f *followed) read(file string) error {
	text, err := os.ReadFile(file)
	if err != nil {
		return fmt.Errorf("%w: %w", cli.ErrUsage, err)
	}
	m, err := mapping.Parse(text)
	if err == nil {
		f.Namespace, f.Unfollowed = m.Namespace, slices.DeleteFunc(slices.Clone(m.Rules), func(r *mapping.Rule) bool { return r.From != nil })
		f.Tables, f.ByIndex, f.rules = m.Tables, m.ByIndex, m.Rules
		f.Sources, err = m.Sources()
	}
	if err != nil {
		return fmt.Errorf("%w: %s: %w", cli.ErrUsage, file, err)
	}
	return nil
}
