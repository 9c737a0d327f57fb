package install

import (
	"maps"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var headingOrCommands = regexp.MustCompile("(?m)^#+ (.*)|^```sh\n((?s:.*?))^```")

// openPage returns a function that gives the blocks marked sh under a heading of a page in docs. The test fails if it leaves
// some out.
func openPage(t *testing.T, name string) func(heading string) string {
	scripts, heading := map[string]string{}, ""
	for _, m := range headingOrCommands.FindAllStringSubmatch(read(t, repository+"docs/"+name), -1) {
		if m[1] != "" {
			heading = m[1]
		} else {
			scripts[heading] += strings.ReplaceAll(m[2], "amd64", runtime.GOARCH)
		}
	}
	unused := maps.Clone(scripts)
	t.Cleanup(func() {
		if !t.Failed() && !t.Skipped() {
			require.Empty(t, unused, "commands of %s were not run", name)
		}
	})
	return func(heading string) string {
		t.Helper()
		require.Contains(t, scripts, heading, name)
		delete(unused, heading)
		return scripts[heading]
	}
}
