// Command with starts a PostgreSQL and runs a command, whose arguments may contain {dsn} for the database's address.
// The database ends with the command.
//
//	go run ./internal/test/database/with bin/leasectl demo --postgres {dsn}
package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"

	_ "github.com/jackc/pgx/v5/stdlib" // registers the driver "pgx"

	"github.com/leasecache/leasecache/internal/test/database"
)

func main() {
	code, err := run(os.Args[1:])
	if err != nil {
		fmt.Fprintln(os.Stderr, "with:", err)
	}
	os.Exit(code)
}

func run(args []string) (code int, err error) {
	if len(args) == 0 {
		return 2, errors.New("a command is missing")
	}
	server, err := database.Postgres.Start()
	if err != nil {
		return 1, err
	}
	defer func() { err = errors.Join(err, server.Stop()) }()
	for i := range args {
		args[i] = strings.ReplaceAll(args[i], "{dsn}", server.DSN("postgres"))
	}
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = os.Stdin, os.Stdout, os.Stderr
	err = cmd.Run()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		return exit.ExitCode(), nil // the command has printed the reason
	}
	if err != nil {
		return 1, err
	}
	return 0, nil
}
