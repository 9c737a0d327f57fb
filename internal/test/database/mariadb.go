package database

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
)

// RequireMariaDB names the variable that makes a missing MariaDB an error if it is 1.
const RequireMariaDB = "LEASECACHE_REQUIRE_MARIADB"

// MariaDB is MariaDB.
var MariaDB = &Kind{
	name: "MariaDB", driver: "mysql", user: "mysql",
	dsn:     func(addr, database string) string { return "root@tcp(" + addr + ")/" + database },
	dataDir: "SELECT @@datadir",
	kill:    "KILL",
	find:    findMariaDB,
	optional: func() string {
		if _, err := findMariaDB(); err != nil && os.Getenv(RequireMariaDB) != "1" {
			return fmt.Sprintf("%v (%s=1 makes that an error)", err, RequireMariaDB)
		}
		return ""
	},
	install: func(_, data string) []string {
		return []string{"mariadb-install-db", "--no-defaults", "--datadir=" + data, "--auth-root-authentication-method=normal", "--skip-test-db",
			"--innodb-flush-method=nosync", logFileSize}
	},
	serve: func(bin, dir, data string, port int, settings []string) []string {
		// The socket is in the data directory; with the whole path its name could be too long.
		args := []string{filepath.Join(bin, "mariadbd"), "--no-defaults", "--datadir=" + data,
			"--port=" + strconv.Itoa(port), "--bind-address=127.0.0.1", "--socket=s", "--pid-file=" + filepath.Join(dir, "pid"),
			"--max-connections=200", "--innodb-buffer-pool-size=32M", logFileSize}
		for _, set := range settings {
			args = append(args, "--"+set)
		}
		return args
	},
}

const logFileSize = "--innodb-log-file-size=8M"

// findMariaDB also searches the directories for root's programs.
func findMariaDB() (string, error) {
	path, err := exec.LookPath("mariadbd")
	for _, dir := range []string{"/usr/sbin", "/usr/local/sbin"} {
		if err != nil {
			path, err = exec.LookPath(filepath.Join(dir, "mariadbd"))
		}
	}
	if err != nil {
		return "", fmt.Errorf("MariaDB %w: no mariadbd in the path; Debian's package is mariadb-server", ErrNotInstalled)
	}
	return filepath.Dir(path), nil
}
