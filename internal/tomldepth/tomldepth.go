// Package tomldepth refuses TOML that is nested too deeply. The parser has no such limit, and its memory grows with the square of the depth.
package tomldepth

import (
	"fmt"
	"strings"

	"github.com/BurntSushi/toml"
)

const maxDepth = 32

// TooDeep is the message of a refusal.
var TooDeep = fmt.Sprintf("braces, brackets and dotted keys are nested more than %d deep", maxDepth)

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
	for at := 0; at < len(text); at++ {
		switch text[at] {
		case '#':
			comment, _, _ := strings.Cut(text[at+1:], "\n")
			at += len(comment)
		case '"', '\'':
			at += stringLength(text[at:]) - 1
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
			return at
		}
	}
	return -1
}

// stringLength measures the string with which a text begins. One that lacks its end reaches as far as a string of its kind can.
func stringLength(text string) int {
	quote := text[:1]
	if triple := strings.Repeat(quote, 3); strings.HasPrefix(text, triple) {
		quote = triple
	}
	isMultiline := len(quote) > 1
	for at := len(quote); at < len(text); at++ {
		switch {
		case text[at] == '\\' && quote[0] == '"':
			at++
		case text[at] == '\n' && !isMultiline:
			return at
		case strings.HasPrefix(text[at:], quote) && isMultiline: // its last characters may be quotes
			return len(text) - len(strings.TrimLeft(text[at:], quote))
		case strings.HasPrefix(text[at:], quote):
			return at + 1
		}
	}
	return len(text)
}
