package verify

import (
	"encoding/base64"
	"encoding/json"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// verdict is the result of a comparison.
//
// A loader converts each column to a type of its program, and the cache holds the JSON of that. The conversion is not known here, so a
// comparison tries all ordinary ones. The order of the constants makes max the verdict of alternatives (one conversion that fits is
// enough), and min the verdict of parts (one part that differs is enough).
type verdict int

const (
	different verdict = iota // no ordinary conversion gives the cached value
	undecided                // the cached value has an unknown form, or only a conversion that loses information gives it
	same
)

func sameIf(equal bool) verdict {
	if equal {
		return same
	}
	return different
}

func undecidedIf(possible bool) verdict {
	if possible {
		return undecided
	}
	return different
}

// equal compares a part of a cached value, as parseJSON returns it, with a cell.
func (k jsonKeys) equal(cached any, c cell) verdict {
	if inner, ok := nullable(cached); ok {
		v := k.equal(inner, c)
		if stored, isJSON := parseJSON([]byte(c.text)); isJSON && isObject(stored) { // a struct for it may have a field Valid too
			v = max(v, k.equalJSON(cached, stored))
		}
		return v
	}
	text, isText := cached.(string)
	switch {
	case c.null:
		return equalNull(cached, c.kind)
	case cached == nil:
		return equalNil(c)
	case !isText:
		return k.equalByKind(cached, c)
	case text == c.text, text == base64.StdEncoding.EncodeToString([]byte(c.text)): // any column can be read as a string or a []byte
		return same
	}
	v := k.equalByKind(text, c)
	if decoded, ok := base64Text(text); ok && v == undecided {
		return k.equalByKind(decoded, c)
	}
	return v
}

func (k jsonKeys) equalByKind(cached any, c cell) verdict {
	switch c.kind {
	case kindBytes:
		return k.equalBytes(cached, c.text)
	case kindJSON:
		return k.equalDocument(cached, c.text)
	case kindBool, kindInteger, kindDecimal, kindDouble, kindReal:
		return equalNumber(cached, c)
	case kindMoney:
		return equalMoney(cached, c.text)
	case kindInstant, kindWallClock:
		return equalTimestamp(cached, c)
	case kindClock:
		return equalClock(cached, c.text)
	case kindInterval:
		return equalInterval(cached, c.text)
	case kindUUID:
		return equalUUID(cached, c.text)
	case kindNetwork:
		return equalNetwork(cached, c.text)
	case kindMAC:
		return equalMAC(cached, c.text)
	case kindBitString:
		return equalBitString(cached, c.text)
	case kindBitField:
		return k.equalBitField(cached, c.text)
	case kindSet:
		return equalSet(cached, c.text)
	case kindGeometry:
		return equalGeometry(cached, c.text)
	case kindArray:
		return k.equalArray(cached, c)
	case kindRange:
		return k.equalRange(cached, c)
	case kindMultirange:
		return k.equalMultirange(cached, c)
	case kindPadded:
		if text, ok := cached.(string); ok {
			cached = strings.TrimRight(text, " ")
		}
		return k.equalText(cached, strings.TrimRight(c.text, " "))
	}
	return k.equalText(cached, c.text)
}

// The JSON of the zero values of time.Time and of the types for UUIDs.
const (
	zeroTime = "0001-01-01T00:00:00Z"
	zeroUUID = "00000000-0000-0000-0000-000000000000"
)

// equalNull compares a cached value with NULL. Some types have no null, and become their zero value.
func equalNull(cached any, of kind) verdict {
	switch {
	case cached == nil, cached == zeroTime, cached == zeroUUID, cached == "" && of == kindNetwork:
		return same
	case isObject(cached), of == kindJSON, of == kindUUID: // a struct, or a [16]byte
		return undecidedIf(isZero(cached))
	}
	return different
}

// equalNil compares a cached null with a cell that is not NULL.
func equalNil(c cell) verdict {
	switch c.kind {
	case kindJSON, kindText, kindBytes:
		if strings.TrimSpace(c.text) == "null" {
			return same
		}
		return undecidedIf(c.kind == kindBytes && c.text == "") // some drivers return an empty blob as nil
	case kindSet:
		return undecidedIf(c.text == "")
	case kindWallClock:
		return undecidedIf(isZeroDate(c.text)) // many drivers return it as null
	}
	return different
}

// nullable returns the value inside the JSON of an sql.NullString, a pgtype.Time or a similar type, or nil if that is not valid.
func nullable(value any) (inner any, ok bool) {
	object, _ := value.(map[string]any)
	valid, ok := object["Valid"].(bool)
	switch {
	case !ok:
		return nil, false
	case !valid:
		return nil, len(object) == 2 || isZero(object)
	}
	for name, v := range object {
		if name != "Valid" {
			inner = v
		}
	}
	return inner, len(object) == 2
}

// isOmitted reports whether the option omitempty or omitzero of encoding/json leaves out the field for a cell.
func isOmitted(c cell) bool {
	switch {
	case c.null:
		return true
	case c.kind == kindText, c.kind == kindPadded, c.kind == kindBytes, c.kind == kindSet:
		return slices.Contains([]string{"", "[]", "{}", "null", `""`, zeroUUID, string(make([]byte, 16))}, strings.TrimRight(c.text, " "))
	}
	zeros := []any{nil, false, json.Number("0"), "", []any{}, map[string]any{}, zeroTime, zeroUUID}
	return slices.ContainsFunc(zeros, func(zero any) bool { return keysUnknown.equal(zero, c) == same })
}

// base64Text returns the text in the JSON of a []byte, if that has only printable characters.
func base64Text(cached string) (string, bool) {
	data, err := base64.StdEncoding.DecodeString(cached)
	text := string(data)
	unprintable := func(r rune) bool { return !unicode.IsPrint(r) && !unicode.IsSpace(r) }
	return text, err == nil && text != "" && utf8.ValidString(text) && !strings.ContainsFunc(text, unprintable)
}
