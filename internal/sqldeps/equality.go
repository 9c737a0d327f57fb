package sqldeps

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// equality says that a column equals one of some values. It is read from a plan, and only from exactly these forms:
//
//	(A = B)    (A = ANY (ARRAY))
//
// Each side is a column, a parameter, a constant or ARRAY[…] of these. A cast must keep the spelling, or give the text of a column.
// Whatever else a plan prints is ignored, which only lets a statement depend on more rows.
type equality struct {
	field
	operand
	optional bool
}

// field is a column of a scan.
type field struct {
	scan   *scan
	column *Column
}

// operand has the values of one side.
type operand struct {
	kind       string // their spelling, or else their type
	array      bool
	printed    bool  // it is the text of a column of another type
	parameters []int // from 1
	constants  []string
	fields     []field
}

func kindOf(typ string) string { return cmp.Or(spellings[typ], typ) }

// equalities returns those that a condition implies. A plan has parentheses around each operation.
func (r *planReader) equalities(condition string) (all []equality) {
	tokens, _ := tokenize(condition) // none after an error
	for _, c := range split(tokens, "and") {
		all = append(all, r.comparison(c)...)
	}
	return all
}

// comparison parses an equality, and returns nothing for other tokens. One of two columns counts for both.
func (r *planReader) comparison(tokens []token) (all []equality) {
	p := &conditionParser{planReader: r, rest: tokens}
	left, right := p.comparison()
	if p.failed || left.kind != right.kind {
		return nil
	}
	for _, sides := range [][2]operand{{left, right}, {right, left}} {
		if !sides[0].array && len(sides[0].fields) == 1 {
			sides[1].printed = left.printed || right.printed
			all = append(all, equality{field: sides[0].fields[0], operand: sides[1]})
		}
	}
	return all
}

// alternatives multiplies a condition out: it implies all equalities of at least one result.
func (r *planReader) alternatives(tokens []token) (all [][]equality) {
	terms := split(tokens, "or")
	if _, results, ok := splitCase(tokens); ok {
		terms = results
	}
	if len(terms) > 1 {
		for _, term := range terms {
			all = append(all, r.alternatives(term)...)
		}
		return all
	}
	if factors := split(tokens, "and"); len(factors) > 1 {
		all = [][]equality{nil}
		for _, factor := range factors {
			all = bothOf(all, r.alternatives(factor))
		}
		return all
	}
	return [][]equality{r.comparison(tokens)}
}

// bothOf combines the alternatives of two conditions. It leaves out the second if that says nothing, or if they would be too many.
func bothOf(first, second [][]equality) (all [][]equality) {
	const most = 256
	if len(first)*len(second) > most || slices.ContainsFunc(second, func(some []equality) bool { return len(some) == 0 }) {
		return first
	}
	for _, a := range first {
		for _, b := range second {
			all = append(all, slices.Concat(a, b))
		}
	}
	return all
}

// split returns the operands of (A AND B) or (A OR B).
func split(tokens []token, keyword string) (all [][]token) {
	depth, from := 0, 1
	for i, t := range tokens {
		switch {
		case t.is("("):
			depth++
		case t.is(")"):
			depth--
		case depth == 1 && t == token{plainName, keyword}:
			all, from = append(all, tokens[from:i]), i+1
		}
		if depth == 0 && i+1 < len(tokens) {
			return nil
		}
	}
	if all == nil {
		return [][]token{tokens}
	}
	return append(all, tokens[from:len(tokens)-1])
}

// conditionParser returns nonsense once it has failed.
type conditionParser struct {
	*planReader
	rest   []token
	failed bool
}

func (p *conditionParser) next() (t token) {
	if len(p.rest) > 0 {
		t, p.rest = p.rest[0], p.rest[1:]
	}
	return t
}

// accept skips some tokens if they come next.
func (p *conditionParser) accept(texts ...string) bool {
	if len(p.rest) < len(texts) || !slices.EqualFunc(p.rest[:len(texts)], texts, func(t token, text string) bool {
		return t.text == text && t.kind != literal && t.kind != quotedName
	}) {
		return false
	}
	p.rest = p.rest[len(texts):]
	return true
}

func (p *conditionParser) require(condition bool) { p.failed = p.failed || !condition }

func (p *conditionParser) comparison() (left, right operand) {
	p.require(p.accept("("))
	left = p.operand()
	p.require(p.accept("="))
	anyOf := p.accept("any", "(")
	right = p.operand()
	p.require(!left.array && right.array == anyOf && (!anyOf || p.accept(")")) && p.accept(")") && len(p.rest) == 0)
	return left, right
}

func (p *conditionParser) operand() (o operand) {
	switch {
	case p.failed:
		return o
	case p.accept("("): // without a cast, it stands for the output of a subquery, and may be only that of the first branch of a UNION
		o = p.operand()
		p.require(p.accept(")"))
		kind, array := p.cast()
		if kind == texts && !array && !o.array && len(o.fields) == 1 && o.fields[0].column.printsAsInKeys() {
			o.kind, o.printed = texts, o.printed || o.kind != texts
		}
		p.require(kind == o.kind && array == o.array && !p.hidesCasts)
		return o
	case p.accept("array", "["):
		return p.elements()
	}
	switch t := p.next(); {
	case t.kind == parameter:
		return p.parameter(t.text)
	case t.kind == literal:
		return p.literal(t.text)
	case t.isDigit():
		for len(p.rest) > 0 && p.rest[0].isDigit() {
			t.text += p.next().text
		}
		return operand{kind: integers, constants: []string{t.text}}
	default:
		p.require(t.isName() && p.accept("."))
		return p.field(p.byAlias[t.text], p.next())
	}
}

// cast reads ::TYPE. One with a length fails later, at its parenthesis.
func (p *conditionParser) cast() (kind string, array bool) {
	p.require(p.accept(":", ":"))
	var name []string
	for len(p.rest) > 0 && (p.rest[0].isName() || p.rest[0].is(".")) {
		if t := p.next(); t.kind == quotedName {
			name = append(name, quote(t.text))
		} else {
			name = append(name, t.text)
		}
	}
	return kindOf(strings.ReplaceAll(strings.Join(name, " "), " . ", ".")), p.accept("[", "]")
}

func (p *conditionParser) elements() operand {
	all := operand{array: true}
	for more := true; more && !p.failed; more = p.accept(",") {
		o := p.operand()
		p.require(!o.array && (all.kind == "" || all.kind == o.kind))
		all.printed = all.printed || o.printed
		all.kind, all.parameters = o.kind, append(all.parameters, o.parameters...)
		all.constants, all.fields = append(all.constants, o.constants...), append(all.fields, o.fields...)
	}
	p.require(p.accept("]"))
	return all
}

func (p *conditionParser) parameter(text string) operand {
	printed, _ := strconv.Atoi(text[1:])
	n := printed - shift
	if n < 1 || n > len(p.types) {
		p.failed = true
		return operand{}
	}
	element, array := strings.CutSuffix(p.types[n-1], "[]")
	return operand{kind: kindOf(element), array: array, parameters: []int{n}}
}

// plainArray has one dimension, and no element that needs quotes.
var plainArray = regexp.MustCompile(`^\{[^{}"\\]+\}$`)

func (p *conditionParser) literal(text string) (o operand) {
	o.kind, o.array = p.cast()
	if !o.array {
		o.constants = []string{text}
		return o
	}
	p.require(plainArray.MatchString(text))
	o.constants = slices.DeleteFunc(strings.Split(strings.Trim(text, "{}"), ","), func(element string) bool { return element == "NULL" })
	return o
}

func (p *conditionParser) field(s *scan, name token) operand {
	if s != nil && s.renamed == "" && name.isName() {
		if c := s.column(name.text); c != nil {
			return operand{kind: kindOf(c.Type), fields: []field{{s, c}}}
		}
	}
	p.failed = true
	return operand{}
}
