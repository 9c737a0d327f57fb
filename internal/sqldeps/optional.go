package sqldeps

import (
	"fmt"
	"slices"
	"strings"
)

// Programs make a filter optional by `$1 IS NULL OR team = $1`, or by `CASE WHEN $1 > 0 THEN team = $1 ELSE true END`. Such a condition is an
// equality whenever its argument is given, and a run without one depends on the whole table.

// given reports whether the values of an argument make the tests in testsOfGiven come out as that says. NULL has no values.
func given(values []string) bool {
	return len(values) > 0 && !slices.ContainsFunc(values, func(v string) bool { return v == "" || v == "0" || v == `\x` || v[0] == '-' })
}

// testsOfGiven has the result of each test for a given argument, as a plan prints it.
var testsOfGiven = func() (all []test) {
	for result, texts := range map[bool][]string{
		false: {"($1 IS NULL)", "($1 = 0)", "($1 < 1)", "($1 = ''::text)", "(($1)::text = ''::text)", "(cardinality($1) = 0)"},
		true:  {"($1 IS NOT NULL)", "($1 <> 0)", "($1 > 0)", "($1 <> ''::text)", "(($1)::text <> ''::text)", "(cardinality($1) > 0)"},
	} {
		for _, text := range texts {
			tokens, _ := tokenize(text) // they are valid
			all = append(all, test{tokens, result})
		}
	}
	return all
}()

type test struct {
	tokens []token
	result bool
}

// isDecided reports whether a condition has a certain result if the argument for a parameter is given.
func isDecided(condition []token, of token, result bool) bool {
	return slices.ContainsFunc(testsOfGiven, func(t test) bool {
		return t.result == result && slices.EqualFunc(t.tokens, condition, func(a, b token) bool {
			return a.kind == parameter && b == of || a.kind != parameter && a == b
		})
	})
}

// assumeGiven returns what remains of a condition if the argument for a parameter is given, or nil if that is not one simpler condition.
func assumeGiven(condition []token, of token) []token {
	isFalse := func(c []token) bool { return isDecided(c, of, false) }
	if tests, results, ok := splitCase(condition); ok {
		switch i := slices.IndexFunc(tests, func(c []token) bool { return !isFalse(c) }); {
		case i < 0:
			return results[len(tests)]
		case isDecided(tests[i], of, true):
			return results[i]
		}
		return nil
	}
	if terms := split(condition, "or"); len(terms) > 1 {
		if left := slices.DeleteFunc(terms, isFalse); len(left) == 1 {
			return left[0]
		}
	}
	return nil
}

// optionalEqualities returns those that a condition implies if their only argument is given.
func (r *planReader) optionalEqualities(condition string) (all []equality) {
	tokens, _ := tokenize(condition) // none after an error
	factors := split(tokens, "and")
	if factors == nil { // a CASE has no parentheses
		factors = [][]token{tokens}
	}
	for _, factor := range factors {
		i := slices.IndexFunc(factor, func(t token) bool { return t.kind == parameter })
		if i < 0 || r.hidesCasts {
			continue
		}
		for _, e := range r.comparison(assumeGiven(factor, factor[i])) {
			if len(e.parameters) == 1 && len(e.constants)+len(e.fields) == 0 && fmt.Sprint("$", e.parameters[0]+shift) == factor[i].text {
				e.optional = true
				all = append(all, e)
			}
		}
	}
	return all
}

// splitCase splits CASE WHEN test THEN result … ELSE result END into its tests and results. It must contain no further CASE. A plan
// always has the ELSE.
func splitCase(tokens []token) (tests, results [][]token, ok bool) {
	var keywords string
	from := 0
	for i, t := range tokens {
		if t.kind != plainName || !slices.Contains([]string{"case", "when", "then", "else", "end"}, t.text) {
			continue
		}
		if t.text == "then" {
			tests = append(tests, tokens[from:i])
		} else if i > 1 {
			results = append(results, tokens[from:i])
		}
		keywords, from = keywords+t.text+" ", i+1
	}
	ok = keywords == "case "+strings.Repeat("when then ", len(tests))+"else end " && tokens[1] == token{plainName, "when"} && from == len(tokens)
	return tests, results, ok
}
