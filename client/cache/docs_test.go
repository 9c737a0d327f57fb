package cache_test

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The programs of docs/client/README.md are parts of the examples, which the tests compile and run, and as short as promised.
func TestProgramsOfTheDocumentation(t *testing.T) {
	page, err := os.ReadFile("../../docs/client/README.md")
	require.NoError(t, err)
	_, section, found := strings.Cut(string(page), "\n## Typed caches\n")
	require.True(t, found)
	section, _, _ = strings.Cut(section, "\n## ")
	programs := regexp.MustCompile("(?s)```go\n(.*?)```").FindAllStringSubmatch(section, -1)
	examples, err := os.ReadFile("example_test.go")
	require.NoError(t, err)
	limits := []int{6, 5, 3, 8} // a list and its invalidation have eight together
	require.Len(t, programs, len(limits))
	for i, program := range programs {
		code := strings.TrimSpace(program[1])
		require.Contains(t, strings.ReplaceAll(string(examples), "\n\t", "\n"), code)
		require.LessOrEqual(t, strings.Count(code, "\n")+1, limits[i], code)
	}
}
