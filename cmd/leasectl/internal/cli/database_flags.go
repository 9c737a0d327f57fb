package cli

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/database"
	"github.com/leasecache/leasecache/server/admin/diagnosis"
)

// DatabaseFlags are the flags that select a database.
type DatabaseFlags struct{ database.Options }

// Register adds the flags to a command.
func (f *DatabaseFlags) Register(c *cobra.Command) {
	c.Flags().StringVar(&f.Postgres, "postgres", "", "DSN of the primary PostgreSQL server, such as postgres://user@host/database")
	c.Flags().StringVar(&f.Schema, "schema", "", "schema of leasecache_fence in PostgreSQL; default: where search_path finds it")
	c.Flags().StringVar(&f.MySQL, "mysql", "", "DSN of the primary MySQL or MariaDB server, such as user:password@tcp(host:3306)/database")
	c.Flags().StringVar(&f.SQLite, "sqlite", "", "path of an existing SQLite database")
}

// Open opens the selected database. It does not connect, so every error is an error in the command line.
func (f *DatabaseFlags) Open() (*database.Source, error) {
	src, err := database.Open(f.Options)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrUsage, err)
	}
	return src, nil
}

// GivenFlags returns the flags that the commands of findings must repeat. Environment variables apply to those commands anyway.
func GivenFlags(c *cobra.Command, db *DatabaseFlags) (out diagnosis.Outside) {
	given := func(name string) string {
		if f := c.Flag(name); f.Changed {
			return diagnosis.Flag(name, f.Value.String())
		}
		return ""
	}
	out.Server, out.Login = given("server"), given("tls-dir")+given("tls-ca")+given("token-file")
	if c.Flag("insecure").Value.String() == "true" {
		out.Login += " --insecure"
	}
	switch {
	case db.SQLite != "":
		out.DatabaseFlag = strings.TrimSpace(given("sqlite"))
	case db.MySQL != "":
		out.DatabaseFlag = "--mysql DSN"
	case db.Postgres != "":
		out.DatabaseFlag = "--postgres DSN" + given("schema")
	}
	return out
}
