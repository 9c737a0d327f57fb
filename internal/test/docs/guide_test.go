package docs

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// testHeader makes a file of the guide's test.
const testHeader = `package main

import (
	"path/filepath"
	"testing"

	"github.com/leasecache/leasecache/client/clienttest"
)

`

// afterHeader makes a file of the functions that replace those with another library.
const afterHeader = `package main

import (
	"context"
	"time"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
)
`

// TestProgramsOfTheGuide compiles the Go code of docs/guide.md as it is there, and runs the tests in testdata with it.
func TestProgramsOfTheGuide(t *testing.T) {
	guide, err := os.ReadFile("../../../docs/guide.md")
	require.NoError(t, err)
	blocks := regexp.MustCompile("(?s)```go\n(.*?)```").FindAllStringSubmatch(string(guide), -1)
	libraries := []string{"gomemcache", "redisCache", "rueidisaside", "rockscache"}
	require.Len(t, blocks, 2+2*len(libraries), "the program, its test, and for each library the code before and after")
	after := afterHeader
	for i, library := range libraries { // their functions have the same names, so they become methods
		after += strings.ReplaceAll("\n"+blocks[3+2*i][1], "\nfunc ", "\nfunc ("+library+") ")
	}

	dir := t.TempDir()
	args := []string{"test", "-count=1"}
	add := func(name, text string) {
		path := filepath.Join(dir, name)
		require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
		args = append(args, path)
	}
	add("main.go", blocks[0][1])
	add("after.go", after)
	add("price_test.go", testHeader+blocks[1][1])
	for _, name := range []string{"shop_test.go", "after_test.go"} {
		text, err := os.ReadFile("testdata/" + name)
		require.NoError(t, err)
		add(name, string(text))
	}
	cmd := exec.Command("go", args...)
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", out)
}
