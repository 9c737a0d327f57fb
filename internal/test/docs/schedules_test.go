package docs

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// Each row of internal/test/schedules.md names exactly the packages that have tests with its number. Other rows and single tests
// that it names exist.
func TestSchedulesNameTheirTests(t *testing.T) {
	tests := testsOf(t, "../../..")
	page, err := os.ReadFile("../schedules.md")
	require.NoError(t, err)
	rows := rowsOf(string(page))

	for list, last := range map[string]int{"A": 16, "B": 13, "C": 14, "E": 6, "F": 9, "H": 18, "U": 14, "R": 18} {
		for n := 1; n <= last; n++ {
			id := fmt.Sprint(list, n)
			later := slices.Contains([]string{"C4", "C10", "E4", "F4", "U7", "R7"}, id)
			assert.NotEqual(t, rows[id] != "", later, "row %s: it is missing, or listed as left for later although it is there", id)
		}
	}
	for id, cell := range rows {
		shown := shownBy(cell)
		assert.Equal(t, packagesOf(tests, id), shown.packages, "row %s: the packages that have tests with this number, and those that the row names", id)
		for _, other := range shown.rows {
			assert.NotEmpty(t, rows[other], "row %s refers to %s", id, other)
		}
		for _, n := range shown.tests {
			for _, dir := range n.packages {
				assert.Contains(t, tests[n.name], dir, "row %s: Test%s", id, n.name)
			}
		}
	}
	for name, dirs := range tests {
		if id := rowOf(name); id != "" {
			assert.NotEmpty(t, rows[id], "Test%s in %v belongs to row %s", name, dirs, id)
		}
	}
}

// rowsOf returns the last cell of each row of the catalogue, by the row's number.
func rowsOf(page string) map[string]string {
	rows := make(map[string]string)
	for _, m := range regexp.MustCompile(`(?m)^\| ([A-Z]\d+) \|.* \| (.+) \|$`).FindAllStringSubmatch(page, -1) {
		rows[m[1]] = m[2]
	}
	return rows
}

// evidence is the content of the last cell of a row.
type evidence struct {
	packages []string // that have tests with the row's number
	rows     []string // whose tests also cover this row
	tests    []namedTest
}

type namedTest struct {
	name     string
	packages []string
}

// shownBy reads "lease, U5, `Name` (client, server)".
func shownBy(cell string) (e evidence) {
	named := regexp.MustCompile("`([^`]+)`(?:, `([^`]+)`)? \\(([^)]+)\\)")
	for _, m := range named.FindAllStringSubmatch(cell, -1) {
		for _, name := range m[1:3] {
			if name != "" {
				e.tests = append(e.tests, namedTest{name, strings.Split(m[3], ", ")})
			}
		}
	}
	for part := range strings.SplitSeq(named.ReplaceAllString(cell, ""), ", ") {
		switch {
		case part == "", part == "–":
		case regexp.MustCompile(`^[A-Z]\d+$`).MatchString(part):
			e.rows = append(e.rows, part)
		default:
			e.packages = append(e.packages, part)
		}
	}
	slices.Sort(e.packages)
	return e
}

// packagesOf returns the packages that have tests with the number of a row.
func packagesOf(tests map[string][]string, id string) (dirs []string) {
	for name, in := range tests {
		if rowOf(name) == id {
			dirs = append(dirs, in...)
		}
	}
	slices.Sort(dirs)
	return slices.Compact(dirs)
}

var rowInName = regexp.MustCompile(`^(?:Hole|Schedule|Trace)_([A-Z]\d+)[a-l]?_`)

// rowOf returns the row that a test is named after, or "".
func rowOf(test string) string {
	if m := rowInName.FindStringSubmatch(test); m != nil {
		return m[1]
	}
	return ""
}

// testsOf returns the directories of all tests, by their names without Test. The suite for databases has its tests in
// functions with lower-case names.
func testsOf(t *testing.T, root string) map[string][]string {
	tests := make(map[string][]string)
	require.NoError(t, filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		suite := strings.Contains(path, "sqlfence/fencetest/")
		if err != nil || !strings.HasSuffix(path, "_test.go") && !(suite && strings.HasSuffix(path, ".go")) {
			return err
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		dir := filepath.ToSlash(strings.TrimPrefix(filepath.Dir(path), root+"/"))
		for _, d := range file.Decls {
			f, ok := d.(*ast.FuncDecl)
			if !ok || f.Recv != nil {
				continue
			}
			name, isTest := strings.CutPrefix(f.Name.Name, "Test")
			if suite && !isTest {
				name, isTest = strings.ToUpper(name[:1])+name[1:], true
			}
			if isTest && name != "" {
				tests[name] = append(tests[name], dir)
			}
		}
		return nil
	}))
	return tests
}
