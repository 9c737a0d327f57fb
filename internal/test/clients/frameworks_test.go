package clients

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/database"
	"github.com/leasecache/leasecache/internal/test/process"
)

// TestFrameworks runs the tests of docs/examples/frameworks, which has a module of its own.
func TestFrameworks(t *testing.T) {
	process.NeedsInstalled(t, "other clients")
	t.Parallel()
	if !database.Postgres.Wanted(t) {
		return
	}
	const dir = "../../../docs/examples/frameworks"
	if said, err := command(t, 2*time.Minute, "go", "-C", dir, "mod", "download").CombinedOutput(); err != nil {
		absent(t, "one of the Go frameworks", "it with access to a Go module proxy ("+string(bytes.TrimSpace(said))+")")
		return
	}
	said, err := goCommand(t, "-C", dir, "test", "-vet=off", "-count=1", "./...").CombinedOutput()
	require.NoError(t, err, "%s", said)

	// The first of these sets no Request.Pattern, and the second only that of the innermost route.
	for _, version := range []string{"v5.2.2", "v5.2.5"} {
		copied := t.TempDir()
		require.NoError(t, os.CopyFS(copied, os.DirFS(dir)))
		modfile := "-modfile=" + filepath.Join(copied, "go.mod")
		const chi = "github.com/go-chi/chi/v5"
		said, err = goCommand(t, "-C", dir, "mod", "edit", modfile, "-replace", chi+"="+chi+"@"+version).CombinedOutput()
		require.NoError(t, err, "%s", said)
		said, err = goCommand(t, "-C", dir, "test", modfile, "-mod=mod", "-vet=off", "-count=1", "./pathvalues").CombinedOutput()
		require.NoError(t, err, "chi %s: %s", version, said)
	}
}
