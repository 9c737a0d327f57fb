package sqldeps

import (
	"cmp"
	"slices"
	"strings"
)

// advice says what would give a scan a lookup.
func (n *narrowing) advice(sc *scan) string {
	if sc.renamed != "" {
		return sc.renamed
	}
	own := slices.DeleteFunc(slices.Concat(sc.equalities, sc.optional, n.joins), func(e equality) bool { return e.scan != sc })
	slices.SortStableFunc(own, func(a, b equality) int { return compareColumns(a.column, b.column) })
	for _, flags := range []bool{false, true} {
		if flags && sc.ignoresCase {
			return adviceCase
		}
		for _, e := range own {
			if n.isKnown(e.operand) && (flags || !e.isFlag()) {
				return cmp.Or(n.cure(e), "the server does not look its rows up by "+e.column.Name+" in this join")
			}
		}
	}
	for _, e := range sc.equalities {
		if e.scan == sc {
			return n.cure(e)
		}
	}
	return adviceEquality
}

// adviceCase is the only way, because the database and a client could disagree on the lower case of a letter.
const adviceCase = "to ignore case, store the text in lower case in an ordinary column of type text, " +
	"turn the argument into lower case in your program, and compare the two with ="

// comparesWithoutCase reports whether a condition has an =, a column of text, and a function that changes case.
func (s *scan) comparesWithoutCase(condition []token) bool {
	var compares, hasText, changesCase bool
	for i, t := range condition[min(1, len(condition)):] {
		before := condition[i]
		compares = compares || t == token{operator, "="}
		changesCase = changesCase || t.is("(") && before.isWord("lower", "upper", "casefold")
		if column := s.column(t.text); before.is(".") && column != nil {
			hasText = hasText || column.spelling() == texts
		}
	}
	return compares && hasText && changesCase
}

// isKnown reports whether the values come from nothing but arguments, constants and lookups.
func (n *narrowing) isKnown(o operand) bool {
	return !slices.ContainsFunc(o.fields, func(f field) bool { return n.chosen[f.scan] == nil })
}

// isFlag reports whether an equality probably selects a large part of its table, as state = 'open' does.
func (e *equality) isFlag() bool {
	return !e.column.unique && (e.column.isFlag || e.column.Enum || len(e.parameters)+len(e.fields) == 0)
}

// cure is obstacle, but advises by_index only if the statement would then depend on few rows.
func (n *narrowing) cure(e equality) string {
	if e.column.Marked() {
		return n.obstacle(e)
	}
	if e.isFlag() {
		return "a condition on " + e.column.Name + " probably selects many rows, so " + adviceEquality
	}
	marked := e
	marked.column = new(*e.column)
	marked.column.Indexed, marked.column.Logged = true, true
	return cmp.Or(n.obstacle(marked), n.obstacle(e))
}

// Advice says which tables count as a whole, and what would narrow them. It is empty if none does.
func (s *Statement) Advice() string {
	var curable, others []string
	for _, t := range s.Tables {
		switch text := "it depends on any row of " + t.Name + ": " + t.Whole; {
		case strings.Contains(t.Whole, "by_index"):
			curable = append(curable, text)
		case t.Whole != "":
			others = append(others, text)
		}
	}
	return strings.Join(append(curable, others...), "; ")
}
