package process

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

const modulePath = "github.com/leasecache/leasecache"

// programsVariable names a directory with the built programs, for tests of the client that use another version of Go.
const programsVariable = "LEASECACHE_TEST_PROGRAMS"

// built holds the binaries of this test run, by command name.
var built struct {
	sync.Mutex
	dir   string
	paths map[string]string
}

// Main runs the tests of a package that starts processes and removes the binaries
// built for them. Use it in TestMain: os.Exit(process.Main(m)).
func Main(m *testing.M) int {
	defer func() {
		built.Lock()
		defer built.Unlock()
		if built.dir != "" {
			_ = os.RemoveAll(built.dir)
		}
	}()
	return m.Run()
}

// Binary builds the command of this module (such as "leasecached") once per test
// run, with the race detector if the test has it, and returns the binary's path.
func Binary(t TB, command string) string {
	t.Helper()
	if dir := os.Getenv(programsVariable); dir != "" {
		return filepath.Join(dir, command)
	}
	built.Lock()
	defer built.Unlock()
	if path, ok := built.paths[command]; ok {
		return path
	}
	path, err := build(command)
	if err != nil {
		t.Fatal(err)
	}
	return path
}

func build(command string) (string, error) {
	if built.dir == "" {
		dir, err := os.MkdirTemp("", "leasecache-bin-")
		if err != nil {
			return "", err
		}
		built.dir, built.paths = dir, map[string]string{}
	}
	// `go run` keeps the program that it links in the build cache, as `go build` does not: the packages
	// of a test run, and later runs, copy the same one. They copy it because leasectl looks for
	// leasecached beside itself.
	path := filepath.Join(built.dir, command)
	args := []string{"run", "-exec", "cp"}
	if RaceEnabled {
		args = append(args, "-race")
	}
	args = append(args, modulePath+"/cmd/"+command, path)
	root, err := exec.Command("go", "list", "-m", "-f", "{{.Dir}}", modulePath).Output() // the test may be in another module
	if err != nil {
		return "", fmt.Errorf("go list: %w", err)
	}
	cmd := exec.Command("go", args...)
	cmd.Dir = strings.TrimSpace(string(root))
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("go run %s: %w\n%s", command, err, out)
	}
	built.paths[command] = path
	return path, nil
}
