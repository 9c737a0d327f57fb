package clients

import (
	"bytes"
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
	said, err := command(t, 10*time.Minute, "go", "-C", dir, "test", "-vet=off", "-count=1", "./...").CombinedOutput()
	require.NoError(t, err, "%s", said)
}
