package database

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
)

const (
	// NoPostgres names the variable that leaves out the tests with PostgreSQL if it is 1.
	NoPostgres = "LEASECACHE_NO_POSTGRES"
	// RequirePostgres names the variable that makes a missing PostgreSQL an error if it is 1.
	RequirePostgres = "LEASECACHE_REQUIRE_POSTGRES"
	// PostgresBin names the variable for the directory of PostgreSQL's programs.
	PostgresBin = "LEASECACHE_PG_BIN"
	// Postgres18Bin names the variable for the directory of PostgreSQL 18 or newer.
	Postgres18Bin = "LEASECACHE_PG18_BIN"
)

// Postgres is PostgreSQL. Replicated is another one, with a replica, which would copy the many databases of the first.
var Postgres, Replicated = newPostgres(), newPostgres()

// Postgres18 is for the rules that came with that version. Its tests are skipped unless Postgres18Bin is set.
var Postgres18 = func() *Kind {
	k := newPostgres()
	k.name, k.find = "PostgreSQL 18", func() (string, error) { return os.Getenv(Postgres18Bin), nil }
	k.optional = func() string {
		if os.Getenv(Postgres18Bin) == "" {
			return Postgres18Bin + " is not set"
		}
		return ""
	}
	return k
}()

// ShutDown is a fast shutdown of a PostgreSQL. It keeps the directory.
func (s *Server) ShutDown(limit time.Duration) error {
	text, err := os.ReadFile(filepath.Join(s.data(), "postmaster.pid"))
	if err != nil {
		return err
	}
	pid, _, _ := strings.Cut(string(text), "\n")
	if out, err := exec.Command("sh", "-c", "kill -INT "+pid).CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	select {
	case <-s.ended:
		return nil
	case <-time.After(limit):
		return fmt.Errorf("%s has not shut down within %v", s.kind.name, limit)
	}
}

// Upgrade shuts a PostgreSQL down, and starts one of another kind with what pg_upgrade makes of its data.
func (s *Server) Upgrade(to *Kind) (*Server, error) {
	if err := s.ShutDown(startTimeout); err != nil {
		return nil, err
	}
	initdb, err := filepath.EvalSymlinks(filepath.Join(s.bin, "initdb")) // as in Clone
	if err != nil {
		return nil, err
	}
	return to.create(func(next *Server) error {
		const script = `old=$1 from=$2 new=$3 to=$4; shift 4; "$@" --no-data-checksums &&
			"$new/pg_upgrade" --no-sync -U postgres -b "$old" -d "$from" -D "$to" -O '-c wal_level=logical'`
		return next.run(append([]string{"sh", "-c", script, "sh", filepath.Dir(initdb), s.data(), next.bin, next.data()}, to.install(next.bin, next.data())...)...)
	}, s.settings)
}

func newPostgres() *Kind {
	return &Kind{
		name: "PostgreSQL", driver: "pgx", admin: "postgres", user: "postgres",
		dsn: func(addr, database string) string {
			return "postgres://postgres@" + addr + "/" + database + "?sslmode=disable"
		},
		dataDir: "SELECT current_setting('data_directory')",
		kill:    "QUIT", // after KILL, its shared memory would remain
		find:    findPostgres,
		optional: func() string {
			if os.Getenv(NoPostgres) == "1" && os.Getenv(RequirePostgres) != "1" {
				return NoPostgres + " is set"
			}
			required := os.Getenv(RequirePostgres) == "1" || os.Getenv(PostgresBin) != ""
			if _, err := findPostgres(); err != nil && !required {
				return fmt.Sprintf("%v (%s=1 makes that an error)", err, RequirePostgres)
			}
			return ""
		},
		install: func(bin, data string) []string {
			return []string{filepath.Join(bin, "initdb"), "-D", data, "-U", "postgres", "-A", "trust", "-E", "UTF8", "--locale=C", "--no-sync"}
		},
		serve: func(bin, _, data string, port int, settings []string) []string {
			args := []string{filepath.Join(bin, "postgres"), "-D", data, "-p", strconv.Itoa(port)}
			// All but address, size and durability keep their defaults, or the tests would hide what users meet.
			for _, set := range append([]string{
				"listen_addresses=127.0.0.1", "unix_socket_directories=", "max_connections=200", "shared_buffers=32MB",
				"fsync=off", "full_page_writes=off",
			}, settings...) {
				args = append(args, "-c", set)
			}
			return args
		},
	}
}

func findPostgres() (string, error) {
	if dir := os.Getenv(PostgresBin); dir != "" {
		if _, err := os.Stat(filepath.Join(dir, "initdb")); err != nil {
			return "", fmt.Errorf("PostgreSQL %w in %s: %w", ErrNotInstalled, PostgresBin, err)
		}
		return dir, nil
	}
	if path, err := exec.LookPath("initdb"); err == nil {
		return filepath.Dir(path), nil
	}
	for _, pattern := range []string{"/usr/lib/postgresql/*/bin/initdb", "/usr/pgsql-*/bin/initdb", "/opt/homebrew/opt/postgresql@*/bin/initdb"} {
		if found, _ := filepath.Glob(pattern); len(found) > 0 {
			return filepath.Dir(slices.MaxFunc(found, func(a, b string) int { return version(a) - version(b) })), nil
		}
	}
	return "", fmt.Errorf("PostgreSQL %w: no initdb in the path. %s names the directory of its programs", ErrNotInstalled, PostgresBin)
}

// version is the first number in a path.
func version(path string) int {
	digits := strings.FieldsFunc(path, func(r rune) bool { return r < '0' || r > '9' })
	if len(digits) == 0 {
		return 0
	}
	n, _ := strconv.Atoi(digits[0])
	return n
}
