package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/database"
)

// databaseFlags are the flags that select a database.
type databaseFlags struct{ database.Options }

func (f *databaseFlags) register(c *cobra.Command) {
	c.Flags().StringVar(&f.Postgres, "postgres", "", "DSN of the primary PostgreSQL server, such as postgres://user@host/database")
	c.Flags().StringVar(&f.Schema, "schema", "", "schema of leasecache_fence in PostgreSQL; default: where search_path finds it")
	c.Flags().StringVar(&f.MySQL, "mysql", "", "DSN of the primary MySQL or MariaDB server, such as user:password@tcp(host:3306)/database")
	c.Flags().StringVar(&f.SQLite, "sqlite", "", "path of an existing SQLite database")
}

// open opens the selected database. It does not connect, so every error is an error in the command line.
func (f *databaseFlags) open() (*database.Source, error) {
	src, err := database.Open(f.Options)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errUsage, err)
	}
	return src, nil
}
