package proof

import (
	"regexp/syntax"
	"slices"
	"strings"
)

// hasFixedEnd reports whether a pattern leaves no room for other text at the end of its keys. That of list:{category} does: it
// also matches list:books:lock, which no row makes.
func hasFixedEnd(pattern string) bool {
	re, err := syntax.Parse(pattern, syntax.Perl)
	return err == nil && !endsInText(re)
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
