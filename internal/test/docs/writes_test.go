package docs

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/process"
)

// TestShopOfThePageOnWrites runs the tests in testdata with the page's declarations; without -short also on PostgreSQL.
func TestShopOfThePageOnWrites(t *testing.T) {
	process.NeedsTime(t)
	code, err := os.ReadFile("testdata/shop_test.go")
	require.NoError(t, err)
	for _, block := range codeBlocks(t, "client/writes.md", "go") {
		if strings.HasPrefix(block, "type ") || strings.HasPrefix(block, "func ") {
			code = append(code, block...)
		}
	}
	file := filepath.Join(t.TempDir(), "shop_test.go")
	require.NoError(t, os.WriteFile(file, code, 0o600))
	t.Setenv("DATABASE_URL", startPostgres(t))
	run(t, "go", "test", "-count=1", file)
}
