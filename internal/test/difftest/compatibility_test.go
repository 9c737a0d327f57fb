package difftest

import (
	"flag"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var update = flag.Bool("update", false, "write the lists of differences into their pages in docs/reference")

// TestCompatibilityPage keeps the lists of differences in docs/reference equal to the tables of this package.
func TestCompatibilityPage(t *testing.T) {
	for _, list := range []struct{ file, mark, text string }{
		{"memcached-differences.md", "deliberate", Sections(Deliberate, "memcached 1.6.45", "leasecached")},
		{"memcached-versions.md", "versions", Sections(Versions, "memcached 1.6.18", "memcached 1.6.45")},
	} {
		t.Run(list.file, func(t *testing.T) {
			path := "../../../docs/reference/" + list.file
			was, err := os.ReadFile(path)
			require.NoError(t, err)
			page := between(t, string(was), list.mark, list.text)
			if *update {
				require.NoError(t, os.WriteFile(path, []byte(page), 0o644))
				return
			}
			require.Equal(t, page, string(was), "run: go test ./internal/test/difftest -run TestCompatibilityPage -update")
		})
	}
}

// between replaces the text between the marks of a name.
func between(t *testing.T, page, name, text string) string {
	t.Helper()
	begin, end := "<!-- "+name+": written by internal/test/difftest -->\n", "<!-- /"+name+" -->"
	before, rest, ok := strings.Cut(page, begin)
	require.True(t, ok, begin)
	_, after, ok := strings.Cut(rest, end)
	require.True(t, ok, end)
	return before + begin + "\n" + text + "\n" + end + after
}

// TestExamples keeps the tables true: the servers that are installed reply to every example as its row says.
func TestExamples(t *testing.T) {
	t.Parallel()
	path := findMemcached(t)
	ours := startLeasecached(t)
	ref := &memcached{patch: -1}
	if path != "" {
		ref = startMemcached(t, path)
	}
	check := func(t *testing.T, addr string, d *Difference, want string) {
		p := NewPair(addr, "", nil)
		defer p.Close()
		r := p.begin()
		defer r.remove(nil)
		var reply Reply
		for i := range d.Example {
			_, err := r.step(&d.Example[i])
			require.NoError(t, err)
			reply = r.log[i].ref
		}
		got := strings.NewReplacer(r.ref.render("${k0}"), "k", r.ref.render("${b0}"), "aw==").Replace(strings.TrimSuffix(string(reply.Bytes), strings.Repeat("MN\r\n", meal)))
		got = strings.ReplaceAll(strings.TrimSuffix(got, "\r\n"), "\r\n", "\n")
		if reply.Closed {
			got += "closes"
		}
		require.Regexp(t, `\A`+strings.ReplaceAll(regexp.QuoteMeta(want), "…", `(?s:.+)`)+`\z`, got)
	}
	for i := range Deliberate {
		d := &Deliberate[i]
		t.Run(d.Name, func(t *testing.T) {
			check(t, ours, d, d.Ours)
			if ref.patch >= contract {
				check(t, ref.addr, d, d.Ref)
			}
		})
	}
	for i := range Versions {
		d := &Versions[i]
		t.Run("1.6.18/"+d.Name, func(t *testing.T) {
			switch {
			case ref.patch == 18:
				check(t, ref.addr, d, d.Ref)
			case ref.patch >= contract:
				check(t, ref.addr, d, d.Ours)
			}
		})
	}
}
