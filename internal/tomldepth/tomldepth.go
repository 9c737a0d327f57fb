// Package tomldepth refuses TOML that is nested too deeply. The parser has no such limit, and its memory grows with the square of the depth.
package tomldepth

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/BurntSushi/toml"
)

const maxDepth = 32

// TooDeep is the message of a refusal.
var TooDeep = fmt.Sprintf("braces, brackets and dotted keys are nested more than %d deep", maxDepth)

// token matches comments, the four kinds of strings, and the characters that change the depth. A string may lack its end.
var token = regexp.MustCompile(`#.*|"""(?s:\\.|[^\\])*?(?:"{3,5}|\z)|'''(?s:.)*?(?:'{3,5}|\z)|"(?:\\.|[^"\\\n])*"?|'[^'\n]*'?|[][{}.,\n]`)

// Decode is toml.Decode, but returns a toml.ParseError if braces, brackets and dotted keys nest more than 32 deep.
func Decode(text string, into any) (toml.MetaData, error) {
	if at := tooDeepAt(text); at >= 0 {
		return toml.MetaData{}, toml.ParseError{
			Message:  TooDeep,
			Position: toml.Position{Line: 1 + strings.Count(text[:at], "\n"), Start: at, Len: 1},
		}
	}
	return toml.Decode(text, into)
}

// tooDeepAt returns the offset at which the depth passes the limit, or -1.
func tooDeepAt(text string) int {
	depth := 0
	inside := []int{0} // the depth in the file, and in each open brace or bracket
	for _, found := range token.FindAllStringIndex(text, -1) {
		switch text[found[0]] {
		case '.':
			depth++
		case '{', '[':
			depth++
			inside = append(inside, depth)
		case '}', ']':
			inside = inside[:max(len(inside)-1, 1)]
			depth = inside[len(inside)-1]
		case ',', '\n':
			depth = inside[len(inside)-1]
		}
		if depth > maxDepth {
			return found[0]
		}
	}
	return -1
}
