// Package database starts database servers for tests and benchmarks: the installed programs, in a temporary
// directory, on a free port. A server ends with the process that started it, however that ends.
//
// Clients use the drivers "pgx" and "mysql", which the importer must register.
package database

import (
	"context"
	"database/sql"
	"errors"
	"flag"
	"fmt"
	"os"
	"strconv"
	"sync"
	"testing"
	"time"
)

// Kind is one kind of database server.
type Kind struct {
	name   string
	driver string
	dsn    func(addr, database string) string
	// admin is the name of a database that is always there.
	admin string
	// dataDir selects the server's data directory, which distinguishes it from another server on the same port.
	dataDir string
	// user runs the server if the tests run as root.
	user string
	// kill is the signal that ends the server at once, without a checkpoint.
	kill string

	// find returns the directory of the programs, or an error that wraps ErrNotInstalled.
	find func() (bin string, err error)
	// optional returns why tests skip this server, or an empty string.
	optional func() string
	// install is the command that fills the data directory.
	install func(bin, data string) []string
	// serve is the command that runs the server.
	serve func(bin, dir, data string, port int, settings []string) []string

	shared shared
}

// shared is the server that all tests of a process use.
type shared struct {
	mu        sync.Mutex
	server    *Server
	err       error   // of the start, which is not retried
	admin     *sql.DB // one connection, which creates the databases
	databases int

	replica *Server
	lagging sync.Mutex // held while a test has stopped the replica
}

// ErrNotInstalled means that the machine lacks the server's programs.
var ErrNotInstalled = errors.New("is not installed")

// Run runs the tests, for TestMain, and then stops their servers. It returns the exit code.
func Run(m interface{ Run() int }) int {
	code := m.Run()
	for _, k := range []*Kind{Postgres, MariaDB, MySQL, Replicated} {
		if err := k.stop(); err != nil {
			fmt.Fprintln(os.Stderr, err)
			code = max(code, 1)
		}
	}
	return code
}

func (k *Kind) stop() error {
	k.shared.mu.Lock()
	defer k.shared.mu.Unlock()
	if k.shared.server == nil {
		return nil
	}
	err := k.shared.admin.Close()
	if k.shared.replica != nil {
		err = errors.Join(err, k.shared.replica.Stop())
	}
	return errors.Join(err, k.shared.server.Stop())
}

// TB is the part of testing.TB that this package needs.
type TB interface {
	Helper()
	Logf(format string, args ...any)
	Fatalf(format string, args ...any)
}

// Wanted reports whether to test with this kind of server. If not, it logs the reason.
func (k *Kind) Wanted(t TB) bool {
	t.Helper()
	reason := k.optional()
	if quickTier() {
		reason = errQuickTier.Error()
	}
	if reason != "" {
		t.Logf("skipping the tests with %s: %s", k.name, reason)
		return false
	}
	return true
}

var errQuickTier = errors.New("the quick tier of the tests (-short) starts no database server")

func quickTier() bool { return testing.Testing() && testing.Short() }

// Database is an empty database.
type Database struct {
	Addr string // of the server
	Name string
	kind *Kind
}

// DSN returns the database's address for its driver, with addr in place of the server's own address if it is not empty.
func (d Database) DSN(addr string) string {
	if addr == "" {
		addr = d.Addr
	}
	return d.kind.dsn(addr, d.Name)
}

// New creates a database on the server that the tests of this process share. The first call starts the server.
func (k *Kind) New(t TB) Database {
	t.Helper()
	k.shared.mu.Lock()
	defer k.shared.mu.Unlock()
	if k.shared.server == nil && k.shared.err == nil {
		k.shared.start(k)
	}
	if k.shared.err != nil {
		t.Fatalf("%v", k.shared.err)
	}
	k.shared.databases++
	d := Database{Addr: k.shared.server.Addr(), Name: "test" + strconv.Itoa(k.shared.databases), kind: k}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	if _, err := k.shared.admin.ExecContext(ctx, "CREATE DATABASE "+d.Name); err != nil {
		t.Fatalf("%s: %v", k.name, err)
	}
	return d
}

// DSN returns the address of a new database. ok is false if tests skip this kind of server.
func (k *Kind) DSN(t TB) (dsn string, ok bool) {
	t.Helper()
	if !k.Wanted(t) {
		return "", false
	}
	return k.New(t).DSN(""), true
}

func (s *shared) start(k *Kind) {
	server, err := k.Start()
	if err != nil {
		s.err = err
		return
	}
	if s.admin, err = sql.Open(k.driver, server.DSN(k.admin)); err != nil {
		s.err = errors.Join(err, server.Stop())
		return
	}
	s.admin.SetMaxOpenConns(1)
	s.server = server
}

// SideBySide runs up to n parallel tests at once, unless the command line has another number. It is for the TestMain
// of tests that mostly wait.
func SideBySide(n int) {
	if !flag.Parsed() {
		flag.Parse()
	}
	given := false
	flag.Visit(func(f *flag.Flag) { given = given || f.Name == "test.parallel" })
	if !given {
		_ = flag.Set("test.parallel", strconv.Itoa(n)) // without the flag there are no tests
	}
}
