package typed

import (
	"slices"
	"strings"
	"unicode"

	"github.com/leasecache/leasecache/internal/keyformat"
)

// Lower returns a text as a database may compare it: in lower case, and without trailing spaces.
func Lower(text string) string { return strings.ToLower(strings.TrimRight(text, " ")) }

// HasText reports whether the ids are strings, or have a string among their fields.
func (f *idFields) HasText() bool { return slices.Contains(f.isText, true) }

// LowerID applies Lower to the strings of an escaped id. It also returns those that this has changed.
func (f *idFields) LowerID(id string) (lower string, changed []string) {
	if !strings.ContainsFunc(id, func(r rune) bool { return r == '%' || r > unicode.MaxASCII || unicode.IsUpper(r) }) {
		return id, nil
	}
	fields := []string{id}
	if len(f.isText) > 1 {
		fields = strings.Split(id, keyformat.FieldSeparator)
	}
	if len(fields) != len(f.isText) { // a nil pointer stands for several fields
		return id, nil
	}
	for i, field := range fields {
		text, err := keyformat.Unescape(field)
		if !f.isText[i] || err != nil || Lower(text) == text {
			continue
		}
		separators := keyformat.FieldSeparator
		if strings.Contains(field, separators) || !strings.Contains(text, separators) { // the id is a plain string, or it does not matter
			separators = ""
		}
		fields[i], changed = string(keyformat.Escape(nil, Lower(text), separators)), append(changed, text)
	}
	return strings.Join(fields, keyformat.FieldSeparator), changed
}
