package docs

import (
	"bytes"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/desktop"
)

// TestLinksResolve checks every relative link and anchor in the Markdown files, and every path of a page in docs that any
// file names, such as a comment, a help text or an alert rule.
func TestLinksResolve(t *testing.T) {
	checked, broken, err := checkLinks(os.DirFS("../../.."))
	require.NoError(t, err)
	require.Greater(t, checked, 200, "the test must find the links of the repository")
	for _, link := range broken {
		t.Error(link)
	}
}

func TestBrokenLinksAreFound(t *testing.T) {
	// The constant keeps TestLinksResolve from taking these paths for pages of the repository.
	const dir = "docs/"
	files := fstest.MapFS{}
	for name, lines := range map[string][]string{
		dir + "a.md": {
			"# The `lw` command: [what](../main.go) it_does",
			"## Twice",
			"## Twice",
			"```sh",
			"# a comment [in code](gone.md)",
			"```",
			"[good](#the-lw-command-what-it_does) [good](a.md#twice-1) [good](..) [good](https://example.com/gone.md)",
			"`Get[T](key)` [a `bad`",
			"link](gone.md) [bad](#a-comment-in-code) [bad](#twice-2)",
			`![bad](gone.svg "title") <img src="gone.png"> [bad](../../outside.md)`,
			"[reference]: ../main.go#twice",
		},
		"main.go": {
			"// See " + dir + "a.md#twice, ../" + dir + "a.md and https://example.com/" + dir + "other.md.",
			"// See " + dir + "a.md#gone and ../" + dir + "gone.md.",
		},
		"bin/notes.md": {"[ignored](gone.md)"},
	} {
		files[name] = &fstest.MapFile{Data: []byte(strings.Join(lines, "\n"))}
	}
	_, broken, err := checkLinks(files)
	require.NoError(t, err)
	require.ElementsMatch(t, []string{
		dir + "a.md:9: gone.md: no such file",
		dir + "a.md:9: #a-comment-in-code: no such heading",
		dir + "a.md:9: #twice-2: no such heading",
		dir + "a.md:10: gone.svg: no such file",
		dir + "a.md:10: gone.png: no such file",
		dir + "a.md:10: ../../outside.md: no such file",
		dir + "a.md:11: ../main.go#twice: no such heading",
		"main.go:2: " + dir + "a.md#gone: no such heading",
		"main.go:2: " + dir + "gone.md: no such file",
	}, broken)
}

var (
	fencedCode = regexp.MustCompile("(?ms)^ *```.*?^ *```")
	inlineCode = regexp.MustCompile("``.+?``|`[^`\n]*\n?[^`\n]*`")
	// linkTarget matches an inline link or image, the definition of a reference, and an attribute of HTML.
	linkTarget = regexp.MustCompile(`(?m)(?:\]\(|^\[[^\]^]+\]: +|\b(?:src|href)=")([^\s)"]+)`)
	// namedPage matches the path of a page from the root of the repository, but not the end of a URL.
	namedPage = regexp.MustCompile(`(?:^|[^\w/]|\.\./)(docs/[\w/.-]+\.md(?:#[\w-]+)?)`)

	headingLine   = regexp.MustCompile(`(?m)^#+ +(.*)`)
	linkInHeading = regexp.MustCompile(`\]\([^)]*\)`)
	notInAnchor   = regexp.MustCompile(`[^\pL\pN _-]`)
)

// checkLinks returns the number of links in a repository, and a line for each broken one.
func checkLinks(repo fs.FS) (checked int, broken []string, err error) {
	check := func(name string, text []byte, links *regexp.Regexp, base string) {
		for _, at := range links.FindAllSubmatchIndex(text, -1) {
			target := string(text[at[2]:at[3]])
			checked++
			if problem := linkProblem(repo, name, base, target); problem != "" {
				line := 1 + bytes.Count(text[:at[2]], []byte("\n"))
				broken = append(broken, fmt.Sprintf("%s:%d: %s: %s", name, line, target, problem))
			}
		}
	}
	err = fs.WalkDir(repo, ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && isGenerated(name):
			return fs.SkipDir
		case !entry.Type().IsRegular(), desktop.IsLitter(name):
			return nil
		}
		text, err := fs.ReadFile(repo, name)
		if err != nil {
			return err
		}
		if path.Ext(name) == ".md" {
			check(name, withoutMatches(withoutMatches(text, fencedCode), inlineCode), linkTarget, path.Dir(name))
		}
		if isText := !bytes.Contains(text, []byte{0}); isText && bytes.Contains(text, []byte("docs/")) {
			check(name, text, namedPage, ".")
		}
		return nil
	})
	return checked, broken, err
}

// isGenerated reports whether git, a build or a running node has made the directory.
func isGenerated(dir string) bool {
	return dir == ".git" || dir == "bin" || path.Ext(dir) == ".data"
}

// linkProblem says why a link in the file from does not resolve against the directory base, or returns "".
func linkProblem(repo fs.FS, from, base, target string) string {
	link, err := url.Parse(target)
	if err != nil {
		return err.Error()
	}
	if link.IsAbs() {
		return ""
	}
	name := from
	if link.Path != "" {
		name = path.Join(base, link.Path)
	}
	if _, err := fs.Stat(repo, name); err != nil {
		return "no such file"
	}
	if link.Fragment == "" {
		return ""
	}
	page, err := fs.ReadFile(repo, name)
	if err != nil || !slices.Contains(anchorsOf(page), link.Fragment) {
		return "no such heading"
	}
	return ""
}

// anchorsOf returns the anchors that GitHub gives to the headings of a page.
func anchorsOf(page []byte) (anchors []string) {
	seen := map[string]int{}
	for _, heading := range headingLine.FindAllStringSubmatch(string(withoutMatches(page, fencedCode)), -1) {
		words := notInAnchor.ReplaceAllString(linkInHeading.ReplaceAllString(heading[1], ""), "")
		anchor := strings.ToLower(strings.ReplaceAll(words, " ", "-"))
		if n := seen[anchor]; n > 0 {
			anchors = append(anchors, fmt.Sprintf("%s-%d", anchor, n))
		} else {
			anchors = append(anchors, anchor)
		}
		seen[anchor]++
	}
	return anchors
}

// withoutMatches removes the matches but keeps their line breaks, so that line numbers stay right.
func withoutMatches(text []byte, pattern *regexp.Regexp) []byte {
	return pattern.ReplaceAllFunc(text, func(match []byte) []byte {
		return bytes.Repeat([]byte("\n"), bytes.Count(match, []byte("\n")))
	})
}
