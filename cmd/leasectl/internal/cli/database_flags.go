package cli

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"unicode"

	"github.com/spf13/cobra"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/database"
	"github.com/leasecache/leasecache/internal/textfile"
	"github.com/leasecache/leasecache/server/admin/diagnosis"
)

// DatabaseFlags are the flags that select a database.
type DatabaseFlags struct {
	database.Options
	command *cobra.Command
}

// The environment variables with a DSN, for a command that has none of the flags.
const (
	postgresVariable = "LEASECTL_POSTGRES"
	mysqlVariable    = "LEASECTL_MYSQL"
)

// Register adds the flags to a command.
func (f *DatabaseFlags) Register(c *cobra.Command) {
	f.RegisterServers(c)
	c.Flags().StringVar(&f.Schema, "schema", "", "schema of leasecache_fence in PostgreSQL; default: where search_path finds it")
	c.Flags().StringVar(&f.SQLite, "sqlite", "", "path of an existing SQLite database")
}

// RegisterServers adds only the flags for PostgreSQL and MySQL.
func (f *DatabaseFlags) RegisterServers(c *cobra.Command) {
	f.command = c
	add := func(dsn *string, name, usage, variable string) {
		c.Flags().StringVar(dsn, name, "", usage+"; or set "+variable)
		c.Flags().Func(name+"-file", "read the DSN of --"+name+" from `FILE`", func(path string) (err error) {
			*dsn, err = readDSN(path)
			return err
		})
	}
	add(&f.Postgres, "postgres", "DSN of the primary PostgreSQL server, such as postgres://user@host/database", postgresVariable)
	add(&f.MySQL, "mysql", "DSN of the primary MySQL or MariaDB server, such as user@tcp(host:3306)/database", mysqlVariable)
}

func readDSN(path string) (string, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return "", err
	}
	dsn := strings.TrimSpace(textfile.Decode(text))
	if dsn == "" || strings.ContainsFunc(dsn, unicode.IsControl) || textfile.IsGarbled(dsn) {
		return "", errors.New("the file must have one line with a DSN; " + textfile.Hint)
	}
	return dsn, nil
}

// UseEnvironment reads the DSN from the environment, unless a flag is given. An empty one counts too, because a script whose variable
// is unset must not reach another database. The follower's systemd unit passes the flags of both servers, which chooses neither.
func (f *DatabaseFlags) UseEnvironment() error {
	has := func(name string) bool { return f.command != nil && f.command.Flags().Changed(name) }
	if f.Given() > 0 || has("postgres") != has("mysql") || has("sqlite") {
		return nil
	}
	f.Postgres = os.Getenv(postgresVariable)
	f.MySQL = os.Getenv(mysqlVariable)
	if f.Given() > 1 {
		return fmt.Errorf("%w: set only one of %s and %s", ErrUsage, postgresVariable, mysqlVariable)
	}
	return nil
}

// Open opens the selected database. It does not connect, so every error is an error in the command line.
func (f *DatabaseFlags) Open() (*database.Source, error) {
	if err := f.UseEnvironment(); err != nil {
		return nil, err
	}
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
