package sqltext

import (
	"regexp"
	"strings"
)

// listOfIDs matches the tokens of IN ($1) and = ANY($1), also with a cast.
var listOfIDs = regexp.MustCompile(` (?:IN|= ANY) \( (\$1|\?)( : : \w+)?(?: \[ \])? \)`)

// Essence returns a text that is the same for statements that differ only in comments, white space and the case of their words, and for
// the forms of one statement for Query and for QueryBatch. Stored values have a hash of it.
func (s *Statement) Essence() string {
	var text strings.Builder
	for _, t := range s.tokens {
		word := t.text
		if original := s.text[t.start:t.end]; strings.ContainsAny(original, "'\"`$[") {
			word = original
		}
		text.WriteString(" " + word)
	}
	return listOfIDs.ReplaceAllString(strings.TrimSuffix(text.String(), " ;"), " = $1$2")
}
