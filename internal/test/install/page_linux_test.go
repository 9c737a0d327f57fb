package install

import (
	"maps"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var headingOrCommands = regexp.MustCompile("(?m)^#+ (.*)|^```sh\n((?s:.*?))^```")

// openPage returns a function that gives the blocks marked sh under a heading of a page in docs. The test fails if it leaves
// some out, except for those under the headings that other tests run.
func openPage(t *testing.T, name string, elsewhere ...string) func(heading string) string {
	scripts, heading := map[string]string{}, ""
	for _, m := range headingOrCommands.FindAllStringSubmatch(read(t, repository+"docs/"+name), -1) {
		if m[1] != "" {
			heading = m[1]
		} else {
			scripts[heading] += strings.ReplaceAll(m[2], "amd64", runtime.GOARCH)
		}
	}
	unused := maps.Clone(scripts)
	for _, heading := range elsewhere {
		delete(unused, heading)
	}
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

// upgrade returns the commands of upgrade.md for one kind of installation. Each kind has its test.
func upgrade(t *testing.T, kind string) string {
	others := slices.DeleteFunc([]string{"Debian", "Binary", "Container", "Kubernetes"}, func(k string) bool { return k == kind })
	return openPage(t, "install/upgrade.md", others...)(kind)
}
