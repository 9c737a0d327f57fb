package docs

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/desktop"
)

var (
	goBlock         = regexp.MustCompile("(?s)```go\n.*?```")
	codeInComment   = regexp.MustCompile(`(?m)(^//\t.*\n)+`)
	exampleFunction = regexp.MustCompile(`(?ms)^func Example.*?^}`)

	makesClient = regexp.MustCompile(`\bclient\.New\(`)
	hasDefault  = regexp.MustCompile(`\bcache\.New(Batch)?\(|\bsqlcache\.Connector\(|\bstore\.New(Counter|Lock)?[[(]`)
	readsBytes  = regexp.MustCompile(`\bc\.Get(Multi)?\(ctx`)
	setsTTL     = regexp.MustCompile(`\bTTL: [^0]`)
	givesReason = regexp.MustCompile(`psql|bypass(es)? the (client|cache)`)
)

// TestUpdateInPsql_ExamplesSetATimeToLiveAndSayWhy: a write that bypasses the client invalidates nothing, and Options.TTL is no
// limit by default. So a program that was copied from an example would serve the old value for ever.
//
// A typed cache has a time to live by default, as TestWriteByAnotherProgram of the guide's program shows. So has the connector, and
// a store must be given one.
func TestUpdateInPsql_ExamplesSetATimeToLiveAndSayWhy(t *testing.T) {
	found := make(map[*regexp.Regexp]int)
	const root = "../../.."
	err := filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		var form *regexp.Regexp
		switch {
		case err != nil:
			return err
		case entry.IsDir() && path != root && strings.HasPrefix(entry.Name(), "."):
			return fs.SkipDir
		case desktop.IsLitter(path):
			return nil
		case strings.HasSuffix(path, ".md"):
			form = goBlock
		case strings.HasSuffix(path, "_test.go"):
			form = exampleFunction
		case strings.HasSuffix(path, ".go"):
			form = codeInComment
		default:
			return nil
		}
		text, err := os.ReadFile(path)
		require.NoError(t, err)
		for _, example := range form.FindAllString(string(text), -1) {
			switch {
			case hasDefault.MatchString(example):
			case !makesClient.MatchString(example), form == goBlock && !readsBytes.Match(text): // other pages lead to typed caches
				continue
			case !setsTTL.MatchString(example) || !givesReason.MatchString(example):
				t.Errorf("an example in %s sets no time to live, or does not say why:\n%s", path, example)
			}
			found[form]++
		}
		return nil
	})
	require.NoError(t, err)
	require.Len(t, found, 3, "pages, comments and functions all have examples")
}
