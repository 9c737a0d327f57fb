package archtest

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Operators search logs by key, so an error has the same key in every line.
func TestLogsHaveOneKeyForErrors(t *testing.T) {
	g, err := load(module + "/...")
	require.NoError(t, err)
	var found []string
	for path, n := range g {
		if !under(module, path) {
			continue
		}
		for _, file := range n.files {
			keys, err := otherErrorKeys(filepath.Join(n.dir, file), nil)
			require.NoError(t, err)
			found = append(found, keys...)
		}
	}
	if slices.Sort(found); len(found) > 0 {
		t.Errorf("log an error under the key \"error\":\n  %s", strings.Join(found, "\n  "))
	}
}

func TestOtherErrorKeysAreFound(t *testing.T) {
	for call, want := range map[string]int{
		`log.Warn("failed", "node", n, "error", err)`:       0,
		`log.Warn("failed", "node", n, "err", e)`:           1,
		`log.WarnContext(ctx, "failed", "cause", closeErr)`: 1,
		`log.Error("failed", "why", r.err.Error())`:         1,
		`log.Info("failed", slog.Any("reason", ctx.Err()))`: 1,
		`report("failed", "err", err)`:                      1,
		`log.Info("closed", "reason", reason)`:              0,
		`os.NewSyscallError("bind", err)`:                   0,
	} {
		got, err := otherErrorKeys("p.go", "package p; func f() { "+call+" }")
		require.NoError(t, err)
		require.Len(t, got, want, call)
	}
}

var (
	logMethod = regexp.MustCompile(`^((Debug|Info|Warn|Error)(Context)?|Log|With|Any|String)$`)
	logKey    = regexp.MustCompile(`^"\w+"$`)
	errorName = regexp.MustCompile(`^(err|\w*Err|Error|Cause)$`)
)

// otherErrorKeys returns the places in a Go file that log an error under another key than "error". It has no
// type information: it finds the key "err" in any call, and other keys by the names of the method and the value.
// If src is nil, it reads the file.
func otherErrorKeys(name string, src any) ([]string, error) {
	files := token.NewFileSet()
	f, err := parser.ParseFile(files, name, src, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	var out []string
	for n := range ast.Preorder(f) {
		call, ok := n.(*ast.CallExpr)
		for i := 1; ok && i < len(call.Args); i++ {
			key, literal := call.Args[i-1].(*ast.BasicLit)
			if !literal || key.Value == `"error"` || !logKey.MatchString(key.Value) {
				continue
			}
			if key.Value == `"err"` || logMethod.MatchString(lastName(call.Fun)) && errorName.MatchString(lastName(call.Args[i])) {
				out = append(out, fmt.Sprintf("%s: %s", files.Position(key.Pos()), key.Value))
			}
		}
	}
	return out, nil
}

// lastName returns b for b, a.b and a.b(), and "" for other expressions.
func lastName(x ast.Expr) string {
	switch x := x.(type) {
	case *ast.Ident:
		return x.Name
	case *ast.SelectorExpr:
		return x.Sel.Name
	case *ast.CallExpr:
		return lastName(x.Fun)
	}
	return ""
}
