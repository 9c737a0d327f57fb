package proof

import (
	"regexp/syntax"
	"slices"
	"strings"
	"unicode"
)

// rowPatterns returns patterns for the keys that only a rule can mean. list:{category} has none, because it also matches
// list:books.lock. Of list:{category}:{page:int}, they leave out keys with further fields, such as list:books:views:7.
func rowPatterns(patterns []string) (fixed []string) {
	for _, pattern := range patterns {
		if re, err := syntax.Parse(pattern, syntax.Perl); err == nil && !endsInText(re) {
			removeColons(re)
			fixed = append(fixed, re.String())
		}
	}
	return fixed
}

// removeColons changes a regular expression so that its classes of characters match no colon. It leaves only the colons that an
// expression spells out.
func removeColons(re *syntax.Regexp) {
	if re.Op == syntax.OpAnyChar || re.Op == syntax.OpAnyCharNotNL {
		re.Op = syntax.OpCharClass
		re.Rune = []rune{0, unicode.MaxRune}
	}
	if re.Op == syntax.OpCharClass {
		var others []rune
		for bounds := range slices.Chunk(re.Rune, 2) {
			if bounds[0] < ':' {
				others = append(others, bounds[0], min(bounds[1], ':'-1))
			}
			if bounds[1] > ':' {
				others = append(others, max(bounds[0], ':'+1), bounds[1])
			}
		}
		re.Rune = others
	}
	for _, sub := range re.Sub {
		removeColons(sub)
	}
}

func endsInText(re *syntax.Regexp) bool {
	switch re.Op {
	case syntax.OpStar, syntax.OpPlus:
		return !isNumber(re)
	case syntax.OpRepeat:
		if re.Max < 0 {
			return !isNumber(re)
		}
	case syntax.OpConcat:
		for _, sub := range slices.Backward(re.Sub) {
			if open := endsInText(sub); open || !mayBeEmpty(sub) {
				return open
			}
		}
	}
	return slices.ContainsFunc(re.Sub, endsInText)
}

// isNumber reports whether an expression matches only decimal and hexadecimal digits.
func isNumber(re *syntax.Regexp) bool {
	isOther := func(r rune) bool { return !strings.ContainsRune("0123456789abcdefABCDEF", r) }
	switch re.Op {
	case syntax.OpAnyChar, syntax.OpAnyCharNotNL:
		return false
	case syntax.OpLiteral:
		return !slices.ContainsFunc(re.Rune, isOther)
	case syntax.OpCharClass:
		for bounds := range slices.Chunk(re.Rune, 2) {
			for r := bounds[0]; r <= bounds[1]; r++ {
				if isOther(r) {
					return false
				}
			}
		}
	}
	return !slices.ContainsFunc(re.Sub, func(sub *syntax.Regexp) bool { return !isNumber(sub) })
}

func mayBeEmpty(re *syntax.Regexp) bool {
	switch re.Op {
	case syntax.OpEmptyMatch, syntax.OpStar, syntax.OpQuest:
		return true
	case syntax.OpRepeat:
		return re.Min == 0 || mayBeEmpty(re.Sub[0])
	case syntax.OpConcat:
		return !slices.ContainsFunc(re.Sub, func(sub *syntax.Regexp) bool { return !mayBeEmpty(sub) })
	}
	return slices.ContainsFunc(re.Sub, mayBeEmpty)
}
