package main

import (
	"go/ast"
	"go/token"
	"maps"
	"reflect"
)

// matcher compares the syntax of a place in a list with that in the code.
type matcher struct {
	free  map[string]string // names that stand for any name
	bound map[string]string // their names in the code
}

// match reports whether the pattern describes the node. Only then are names bound.
func (m *matcher) match(pattern, node ast.Node) bool {
	before := maps.Clone(m.bound)
	if m.same(reflect.ValueOf(pattern), reflect.ValueOf(node)) {
		return true
	}
	m.bound = before
	return false
}

func (m *matcher) same(p, n reflect.Value) bool {
	p, n = bare(p), bare(n)
	if !p.IsValid() || !n.IsValid() || p.Type() != n.Type() {
		return !p.IsValid() && !n.IsValid()
	}
	if p.Kind() == reflect.Pointer && (p.IsNil() || n.IsNil()) {
		return p.IsNil() && n.IsNil()
	}
	switch x := p.Interface().(type) {
	case token.Pos:
		return true
	case *ast.Ident:
		return m.name(x.Name, n.Interface().(*ast.Ident).Name)
	case *ast.SelectorExpr:
		y := n.Interface().(*ast.SelectorExpr)
		return x.Sel.Name == y.Sel.Name && m.match(x.X, y.X)
	case *ast.KeyValueExpr:
		y := n.Interface().(*ast.KeyValueExpr)
		return field(x) == field(y) && m.match(x.Value, y.Value)
	case *ast.CompositeLit:
		return m.literal(x, n.Interface().(*ast.CompositeLit))
	}
	part, parts := reflect.Value.Field, 0
	switch p.Kind() {
	case reflect.Pointer:
		return m.same(p.Elem(), n.Elem())
	case reflect.Struct:
		parts = p.NumField()
	case reflect.Slice:
		part, parts = reflect.Value.Index, p.Len()
		if parts != n.Len() {
			return false
		}
	default:
		return p.Equal(n)
	}
	for i := range parts {
		if !m.same(part(p, i), part(n, i)) {
			return false
		}
	}
	return true
}

// name compares two names. A free name has one meaning in a place.
func (m *matcher) name(p, n string) bool {
	if _, free := m.free[p]; !free {
		return p == n
	}
	if n == "nil" || n == "true" || n == "false" {
		return false
	}
	if b, ok := m.bound[p]; ok {
		return b == n
	}
	m.bound[p] = n
	return true
}

// literal compares the fields of the pattern; the code may have more.
func (m *matcher) literal(p, n *ast.CompositeLit) bool {
	if !m.same(reflect.ValueOf(p.Type), reflect.ValueOf(n.Type)) {
		return false
	}
	for i, want := range p.Elts {
		kv, keyed := want.(*ast.KeyValueExpr)
		found := !keyed && len(p.Elts) == len(n.Elts) && m.match(want, n.Elts[i])
		for _, has := range n.Elts {
			if has, ok := has.(*ast.KeyValueExpr); keyed && ok && field(kv) == field(has) {
				found = m.match(kv.Value, has.Value)
			}
		}
		if !found {
			return false
		}
	}
	return true
}

func field(kv *ast.KeyValueExpr) string {
	if id, ok := kv.Key.(*ast.Ident); ok {
		return id.Name
	}
	return ""
}

// bare returns a node without its interface and its parentheses.
func bare(v reflect.Value) reflect.Value {
	for v.IsValid() && v.Kind() == reflect.Interface {
		v = v.Elem()
	}
	if v.IsValid() && v.CanInterface() {
		if x, ok := v.Interface().(*ast.ParenExpr); ok && x != nil {
			return bare(reflect.ValueOf(x.X))
		}
	}
	return v
}

// differs returns the only argument in which two calls differ, and the same argument of the call in the code; or, if
// there is no such argument, the expressions as they are.
func differs(sound, bug, node ast.Expr) (by, at ast.Expr) {
	s, ok1 := ast.Unparen(sound).(*ast.CallExpr)
	b, ok2 := ast.Unparen(bug).(*ast.CallExpr)
	n, ok3 := ast.Unparen(node).(*ast.CallExpr)
	exact := &matcher{}
	if !ok1 || !ok2 || !ok3 || len(s.Args) != len(b.Args) || !exact.match(s.Fun, b.Fun) {
		return bug, node
	}
	var different []int
	for i := range s.Args {
		if !exact.match(s.Args[i], b.Args[i]) {
			different = append(different, i)
		}
	}
	if len(different) != 1 {
		return bug, node
	}
	i := different[0]
	return differs(s.Args[i], b.Args[i], n.Args[i])
}
