package mapping

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/leasecache/leasecache/internal/keyformat"
)

// A table has a uuid as 16 bytes, as 32 digits or with hyphens, and its programs often spell it in another way than that. So a row
// invalidates all the usual spellings: with and without hyphens, in lower and in upper case.

const (
	uuidExpr      = `[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}`
	usualUUIDExpr = uuidExpr + `|[0-9A-F]{8}(?:-[0-9A-F]{4}){3}-[0-9A-F]{12}|[0-9a-f]{32}|[0-9A-F]{32}`
)

const (
	// OrUUID follows the type of a column of MySQL that has the length of a uuid, if its placeholder does not say what it holds.
	OrUUID = ", or a uuid"
	// UUIDOrUnknown is the type of a column whose other values have too many spellings to name them.
	UUIDOrUnknown = "a uuid, or any text that ignores case"
)

// orUUID returns the type with the spellings of a uuid added.
func (t columnType) orUUID() columnType {
	wider := t
	if t.expr != "" {
		wider.expr += "|" + usualUUIDExpr
	}
	wider.spell = func(text []byte) [][]byte {
		if t.spell == nil {
			return append(spellUUID(text), text)
		}
		return append(spellUUID(text), t.spell(text)...)
	}
	return wider
}

// parseUUID returns the 16 bytes of a uuid in text, or nil.
func parseUUID(text []byte) []byte {
	text = bytes.TrimRight(text, " ")
	if len(text) == 36 && text[8] == '-' && text[13] == '-' && text[18] == '-' && text[23] == '-' {
		text = bytes.ReplaceAll(text, []byte("-"), nil)
	}
	id, err := hex.AppendDecode(nil, text)
	if err != nil || len(id) != 16 {
		return nil
	}
	return id
}

// FormatUUID spells 16 bytes in lower case with hyphens.
func FormatUUID(id []byte) []byte {
	return fmt.Appendf(nil, "%x-%x-%x-%x-%x", id[:4], id[4:6], id[6:8], id[8:10], id[10:])
}

// spellUUID returns the usual spellings of a UUID, which is given as a text, as a bytea of PostgreSQL, or as 16 bytes. It returns nil
// if that is no uuid.
func spellUUID(value []byte) [][]byte {
	if len(value) == 16 { // MySQL's UUID_TO_BIN can swap the fields of the time, and the column does not say whether it has
		return append(usualSpellings(value), usualSpellings(slices.Concat(value[4:8], value[2:4], value[:2], value[8:]))...)
	}
	if id := parseUUID(bytes.TrimPrefix(value, []byte(`\x`))); id != nil {
		return usualSpellings(id)
	}
	return nil
}

func usualSpellings(id []byte) [][]byte {
	text, digits := FormatUUID(id), hex.AppendEncode(nil, id)
	return [][]byte{text, bytes.ToUpper(text), digits, bytes.ToUpper(digits)}
}

// The key of a pgtype.UUID, which sqlc generates for a uuid, has its 32 digits and its field Valid.
const (
	validSuffix      = keyformat.FieldSeparator + "true"
	nullUUID         = "00000000000000000000000000000000" + keyformat.FieldSeparator + "false"
	nullableUUIDExpr = `[0-9a-f]{32}` + validSuffix + "|" + nullUUID
)

var nullableUUID = regexp.MustCompile(`^(?:` + nullableUUIDExpr + `)$`)

// mayBeNullableUUID reports whether a typed cache may have a pgtype.UUID for a column.
func (s Typed) mayBeNullableUUID(column int) bool {
	return s.kind != "" && s.NamesKeys() && column >= s.inTenant && (s.Columns[column].Type == "uuid" || s.Types[column] == "uuid")
}

// spellNullableUUID returns the spelling of a nullable UUID in a key. The text is nil for NULL. It returns nil if the text is no uuid.
func spellNullableUUID(text []byte) [][]byte {
	if text == nil {
		return [][]byte{[]byte(nullUUID)}
	}
	if id := parseUUID(text); id != nil {
		return [][]byte{append(hex.AppendEncode(nil, id), validSuffix...)}
	}
	return nil
}

var anyUUID = regexp.MustCompile(`\b(?:` + usualUUIDExpr + `)\b(?:` + validSuffix + `\b)?`)

// OtherUUIDSpellings returns the keys that differ from a key only in the spelling of its uuids.
func OtherUUIDSpellings(key string) (others []string) {
	spellings := func(text string) [][]byte {
		id := []byte(strings.TrimSuffix(text, validSuffix))
		return append(spellUUID(id), spellNullableUUID(id)...)
	}
	for i := range len(spellings(anyUUID.FindString(key))) {
		other := anyUUID.ReplaceAllStringFunc(key, func(text string) string { return string(spellings(text)[i]) })
		if other != key && !slices.Contains(others, other) {
			others = append(others, other)
		}
	}
	return others
}

// CanSpell reports whether AppendSpellings knows the keys of a row.
func (s Typed) CanSpell(row [][]byte) bool {
	for i, text := range row {
		lacksUUID := s.Columns[i].Type == "uuid" && spellUUID(text) == nil || s.Types[i] == UUIDOrUnknown && parseUUID(text) == nil
		if text != nil && lacksUUID {
			return false
		}
	}
	return true
}
