package proof

import (
	"bytes"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/leasecache/leasecache/server/admin/api"
)

// MisspellsUUID reports whether a key of MySQL's follower has a uuid in mixed case, with an accent, or with a space at its end. The default
// collations find the row by such an id, but the follower invalidates only the usual spellings.
func (c Coverage) MisspellsUUID(key []byte) bool {
	ofMySQL := func(m coveredKeys) bool {
		return strings.HasPrefix(m.Database, api.MySQLDatabase) && hasPrefix(key, m.Prefixes)
	}
	return slices.ContainsFunc(c, ofMySQL) && unusual(key) && slices.ContainsFunc(looseUUID.FindAll(key, -1), func(id []byte) bool {
		return unusual(id) && bytes.ContainsAny(id, "0123456789") // a long word in another script has no digit
	})
}

// looseUUID takes any character beyond ASCII for a digit, at each x.
var looseUUID = regexp.MustCompile(strings.ReplaceAll(`(?:x{8}(?:-x{4}){3}-x{12}|x{32})(?:%20)?`, "x", `[0-9A-Fa-f[:^ascii:]]`))

func unusual(text []byte) bool {
	return bytes.ContainsAny(text, "ABCDEF") && bytes.ContainsAny(text, "abcdef") || bytes.Contains(text, []byte("%20")) ||
		bytes.ContainsFunc(text, func(r rune) bool { return r > unicode.MaxASCII })
}
