// Package textfile reads the text files that people write for the programs.
package textfile

import (
	"strings"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Hint belongs into the error for a file that does not parse.
const Hint = "the file's encoding may be the cause: save it as UTF-8"

// Decode returns the text of a file with \n as the line end. A byte-order mark selects UTF-8 or UTF-16. Without one, the bytes stay.
func Decode(data []byte) string {
	text, _, _ := transform.Bytes(unicode.BOMOverride(transform.Nop), data) // it replaces what is invalid, and so cannot fail
	return lineEnds.Replace(string(text))
}

var lineEnds = strings.NewReplacer("\r\n", "\n", "\r", "\n")

// IsGarbled reports whether a text has a zero byte or a replacement character. A secret has no syntax that would show a wrong encoding.
func IsGarbled(text string) bool {
	return strings.Contains(text, "\x00") || strings.Contains(text, "\uFFFD")
}
