package difftest

import (
	"flag"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/process"
)

var update = flag.Bool("update", false, "write testdata/differences.txt")

// TestListOfDifferences keeps the list that the manual links to equal to the tables of this package.
func TestListOfDifferences(t *testing.T) {
	const file = "testdata/differences.txt"
	want := listOf(Deliberate, "memcached 1.6.47", "leasecached") + listOf(Versions, "memcached 1.6.18", "memcached 1.6.47")
	if *update {
		require.NoError(t, os.WriteFile(file, []byte(want), 0o644))
	}
	got, err := os.ReadFile(file)
	require.NoError(t, err)
	require.Equal(t, want, string(got), "run: go test ./internal/test/difftest -run TestListOfDifferences -update")
}

// TestExamples keeps the table Deliberate true: leasecached replies to every example as its row says.
func TestExamples(t *testing.T) {
	t.Parallel()
	ours := startLeasecached(t)
	for _, d := range Deliberate {
		t.Run(d.Name, func(t *testing.T) { checkExample(t, ours, &d, d.Ours) })
	}
}

// TestExamplesOnMemcached checks the replies that both tables give for the installed version of memcached.
func TestExamplesOnMemcached(t *testing.T) {
	process.NeedsInstalled(t, "memcached")
	path := findMemcached(t)
	if path == "" {
		return
	}
	t.Parallel()
	ref := startMemcached(t, path)
	if ref.patch >= contract {
		for _, d := range Deliberate {
			t.Run(d.Name, func(t *testing.T) { checkExample(t, ref.addr, &d, d.Ref) })
		}
	}
	for _, d := range Versions {
		t.Run("1.6.18/"+d.Name, func(t *testing.T) {
			switch {
			case ref.patch == 18:
				checkExample(t, ref.addr, &d, d.Ref)
			case ref.patch >= contract:
				checkExample(t, ref.addr, &d, d.Ours)
			}
		})
	}
}

// checkExample sends an example to a server, and compares the reply to its last step with want.
func checkExample(t *testing.T, addr string, d *Difference, want string) {
	t.Helper()
	p := NewPair(addr, "", nil)
	defer p.Close()
	r := p.begin()
	defer r.remove(nil)
	var reply Reply
	for i := range d.Example {
		_, err := r.step(&d.Example[i])
		require.NoError(t, err)
		reply = r.log[i].ref
		require.False(t, reply.Silent && !d.Example[i].Stuck, "the server waits for more data after %q", r.log[i].sent)
	}
	got := strings.NewReplacer(r.ref.render("${k0}"), "k", r.ref.render("${b0}"), "aw==").Replace(strings.TrimSuffix(string(reply.Bytes), strings.Repeat("MN\r\n", meal)))
	if reply.Closed {
		got += "closes"
	}
	got = strings.ReplaceAll(strings.TrimSuffix(got, "\r\n"), "\r\n", "\n")
	require.Regexp(t, `\A`+strings.ReplaceAll(regexp.QuoteMeta(want), "…", `(?s:.+)`)+`\z`, got)
}
