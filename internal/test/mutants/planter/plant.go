package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/printer"
	"go/token"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/tools/go/ast/astutil"
)

// change is what a mutant does at one node. All mutants are in one build: a change keeps the node, and an
// expression switches the change on.
type change struct {
	kind string
	code string // contains orig for the node, unless the code stands beside it
}

// orig stands for the changed node in the code of a change.
const orig = "mutantOrig"

// plant adds a mutant to the files of its package.
func (b *bug) plant() error {
	var in ast.Expr
	var m *matcher
	for i, e := range b.edits {
		f, fn, err := b.pkg.function(e.list, e.in)
		if err == nil {
			if e.in != in {
				in, m = e.in, &matcher{free: e.names, bound: make(map[string]string)}
			}
			err = b.apply(e, f, fn, m)
		}
		if err != nil {
			return fmt.Errorf("%s: %s: edit %d, %s: %w", b.at, b.name, i+1, e.kind, err)
		}
	}
	return nil
}

func (b *bug) apply(e edit, f *file, fn *ast.FuncDecl, m *matcher) error {
	on := fmt.Sprintf("mutantOn[%d]", b.id)
	node, err := b.find(e, fn, m)
	if err != nil {
		return err
	}
	code := ""
	if by := e.by; by != nil {
		if lit, ok := by.(*ast.FuncLit); ok {
			code, err = b.code(e, f, fn, m, lit.Body)
		} else {
			by, node = differs(e.place, by, node.(ast.Expr))
			code, err = b.code(e, f, fn, m, by)
		}
		if err != nil {
			return err
		}
	}
	switch e.kind {
	case "Always":
		code = "(" + on + " || (" + orig + "))"
	case "Never":
		code = "(!" + on + " && (" + orig + "))"
	case "Replace":
		code = "mutantOr(" + on + ", " + code + ", " + orig + ")"
	case "Skip":
		code = "if !" + on + " { " + orig + " }"
	case "Before", "After":
		code = "if " + on + " " + code
	default:
		return errors.New("no such edit")
	}
	f.changes[node] = append(f.changes[node], change{e.kind, code})
	return nil
}

// find returns the one place in a function that an edit describes: an expression, or the statement around it.
func (b *bug) find(e edit, fn *ast.FuncDecl, m *matcher) (ast.Node, error) {
	pattern := ast.Node(e.place)
	if lit, ok := e.place.(*ast.FuncLit); ok && len(lit.Body.List) == 1 {
		pattern = lit.Body.List[0]
	}
	var found []ast.Node
	var bound map[string]string
	var path []ast.Node
	ast.Inspect(fn.Body, func(n ast.Node) bool {
		if n == nil {
			path = path[:len(path)-1]
			return true
		}
		path = append(path, n)
		if _, paren := n.(*ast.ParenExpr); paren {
			return true // its content is the place
		}
		try := &matcher{free: m.free, bound: maps.Clone(m.bound)}
		if !try.match(pattern, n) {
			return true
		}
		switch e.kind {
		case "Always", "Never":
			if !condition(path) {
				return true
			}
		case "Skip", "Before", "After":
			n = enclosing(path)
		}
		if !slices.Contains(found, n) {
			found, bound = append(found, n), try.bound
		}
		return true
	})
	if len(found) != 1 {
		return nil, fmt.Errorf("%s is in %s %d times, not once", b.pkg.text(e.list, e.place.Pos(), e.place.End()), fn.Name.Name, len(found))
	}
	m.bound = bound
	return found[0], nil
}

// condition reports whether the expression at the end of a path decides something, unlike a value that is only
// stored or passed on.
func condition(path []ast.Node) bool {
	for _, n := range slices.Backward(path[:len(path)-1]) {
		switch n.(type) {
		case *ast.ParenExpr:
			continue
		case *ast.KeyValueExpr, *ast.CompositeLit, *ast.CallExpr, *ast.AssignStmt:
			return false
		}
		break
	}
	return true
}

// enclosing returns the innermost statement on a path that is in a list of statements.
func enclosing(path []ast.Node) ast.Node {
	for i := len(path) - 1; i > 0; i-- {
		s, _ := path[i].(ast.Stmt)
		var list []ast.Stmt
		switch in := path[i-1].(type) {
		case *ast.BlockStmt:
			list = in.List
		case *ast.CaseClause:
			list = in.Body
		case *ast.CommClause:
			list = in.Body
		}
		_, clause1 := s.(*ast.CaseClause)
		_, clause2 := s.(*ast.CommClause)
		if s != nil && !clause1 && !clause2 && slices.Contains(list, s) {
			return s
		}
	}
	return nil
}

// code returns the text of a node in the list, with the names that the function uses.
func (b *bug) code(e edit, f *file, fn *ast.FuncDecl, m *matcher, n ast.Node) (string, error) {
	var out strings.Builder
	var err error
	done := n.Pos()
	fixed := make(map[*ast.Ident]bool) // fields and methods
	ast.Inspect(n, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.SelectorExpr:
			fixed[n.Sel] = true
		case *ast.KeyValueExpr:
			if id, ok := n.Key.(*ast.Ident); ok {
				fixed[id] = true
			}
		case *ast.Ident:
			kind, free := e.names[n.Name]
			if !free || fixed[n] {
				return true
			}
			name, ok := m.bound[n.Name]
			if !ok { // the first receiver, parameter or result of the type
				for _, list := range []*ast.FieldList{fn.Recv, fn.Type.Params, fn.Type.Results} {
					b.pkg.eachName(f, list, func(other, k string) {
						if !ok && k == kind {
							name, ok = other, true
						}
					})
				}
			}
			if !ok {
				err = fmt.Errorf("no place defines the name of %s", n.Name)
			}
			out.WriteString(b.pkg.text(e.list, done, n.Pos()) + name)
			done = n.End()
		}
		return true
	})
	return out.String() + b.pkg.text(e.list, done, n.End()), err
}

// planted returns the file with all its mutants, and without comments.
func (f *file) planted() ([]byte, error) {
	var failed error
	parse := func(code string, n ast.Node) ast.Stmt {
		parsed, err := parser.ParseFile(token.NewFileSet(), "", "package p; func _() { "+code+" }", parser.SkipObjectResolution)
		if err != nil {
			failed = fmt.Errorf("%s: %w", code, err)
			return &ast.ExprStmt{X: &ast.BadExpr{}}
		}
		isOrig := func(n ast.Node) bool {
			id, ok := n.(*ast.Ident)
			return ok && id.Name == orig
		}
		astutil.Apply(parsed, func(c *astutil.Cursor) bool {
			s, ok := c.Node().(*ast.ExprStmt)
			if ok = ok && isOrig(s.X) || isOrig(c.Node()); ok {
				c.Replace(n)
			}
			return !ok
		}, nil)
		return parsed.Decls[0].(*ast.FuncDecl).Body.List[0]
	}
	astutil.Apply(f.syntax, nil, func(c *astutil.Cursor) bool {
		n := c.Node()
		for _, change := range f.changes[c.Node()] {
			switch change.kind {
			case "Before":
				c.InsertBefore(parse(change.code, nil))
			case "After":
				c.InsertAfter(parse(change.code, nil))
			case "Skip":
				n = parse(change.code, n)
			default:
				n = parse(change.code, n).(*ast.ExprStmt).X
			}
		}
		if n != c.Node() {
			c.Replace(n)
		}
		return failed == nil
	})
	var out bytes.Buffer
	err := printer.Fprint(&out, token.NewFileSet(), f.syntax) // without positions, as those of the parts do not fit together
	return out.Bytes(), errors.Join(failed, err)
}

const mutantEnv = "LEASECACHE_MUTANT"

// switches is the file that each package gets: it knows which mutants are on.
const switches = `package %s

import (
	"os"
	"strconv"
	"strings"
)

var mutantOn = func() (on [%d]bool) {
	for id := range strings.SplitSeq(os.Getenv("` + mutantEnv + `"), ",") {
		if i, err := strconv.Atoi(id); err == nil {
			on[i] = true
		}
	}
	return on
}()

func mutantOr[T any](on bool, bug, sound T) T {
	if on {
		return bug
	}
	return sound
}
`

// overlay writes the changed files to dir, and returns the file that lists them for go build.
func overlay(dir string, pkgs []*pkg, ids int) (string, error) {
	replace := make(map[string]string)
	write := func(path string, text []byte) error {
		from, err := filepath.Abs(path)
		if err != nil {
			return err
		}
		replace[from] = filepath.Join(dir, strings.ReplaceAll(path, string(filepath.Separator), "_"))
		return os.WriteFile(replace[from], text, 0o600)
	}
	for _, p := range pkgs {
		for _, f := range p.files {
			if len(f.changes) == 0 {
				continue
			}
			text, err := f.planted()
			name, at := f.syntax.Name.Name, "mutants_planted.go"
			if strings.HasSuffix(name, "_test") {
				at = "mutants_planted_test.go"
			}
			err = errors.Join(err, write(f.path, text), write(filepath.Join(p.dir, at), fmt.Appendf(nil, switches, name, ids)))
			if err != nil {
				return "", err
			}
		}
	}
	text, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return "", err
	}
	path := filepath.Join(dir, "overlay.json")
	return path, os.WriteFile(path, text, 0o600)
}
