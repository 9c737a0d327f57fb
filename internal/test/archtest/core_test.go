package archtest

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// `make test` is a newcomer's second command, and one import can double its time.
func TestTheCoreCompilesNoDatabase(t *testing.T) {
	const root = "../../.."
	makefile, err := os.ReadFile(root + "/Makefile")
	require.NoError(t, err)
	core := regexp.MustCompile(`(?s)\nCORE +:=(.*?)\n\n`).FindSubmatch(makefile)
	require.NotNil(t, core)
	list := exec.Command("go", "list", "-deps", "-test", "-tags", "nosqlite")
	list.Args = append(list.Args, strings.Fields(strings.ReplaceAll(string(core[1]), `\`, ""))...)
	list.Dir = root
	packages, err := list.CombinedOutput()
	require.NoError(t, err, "%s", packages)
	// Package cache tests values of pgx's types, which need no driver.
	heavy := regexp.MustCompile(`modernc.org/sqlite|jackc/pgx/v5/pgconn|go-sql-driver|cmd/leasectl`)
	require.Empty(t, heavy.FindString(string(packages)), "move the test that needs it, as into client/integration")
}
