package verify

import (
	"encoding/json"
	"strings"
)

// jsonKeys is a rule's setting json_keys. It says what it means if JSON in the database and the cached value have different keys: a map has
// missed a change, but a struct simply has its own fields. The cached JSON does not tell which of the two it was.
type jsonKeys string

const (
	keysUnknown jsonKeys = ""
	keysAll     jsonKeys = "all"  // the loader keeps the JSON as it is
	keysSome    jsonKeys = "some" // the loader decodes it into a struct
)

// ifStruct is the verdict for a difference that decoding into a struct explains.
func (k jsonKeys) ifStruct() verdict {
	switch k {
	case keysAll:
		return different
	case keysSome:
		return same
	}
	return undecided
}

// equalDocument compares a cached value with JSON in the database. The loader may have decoded that, or kept it as a string or a []byte.
func (k jsonKeys) equalDocument(cached any, text string) verdict {
	stored, ok := parseJSON([]byte(text))
	if !ok {
		return undecided
	}
	v := k.equalJSON(cached, stored)
	if kept, ok := cached.(string); ok {
		decoded, _ := base64Text(kept)
		for _, source := range []string{kept, decoded} {
			if value, ok := parseJSON([]byte(source)); ok {
				v = max(v, keysAll.equalJSON(value, stored))
			}
		}
	}
	return v
}

// equalJSON reports whether decoding stored into a Go value, and encoding that, can give cached.
func (k jsonKeys) equalJSON(cached, stored any) verdict {
	switch s := stored.(type) {
	case nil:
		if cached != nil && isZero(cached) {
			return k.ifStruct()
		}
		return sameIf(cached == nil)
	case map[string]any:
		if c, ok := cached.(map[string]any); ok {
			return k.equalObjects(c, s)
		}
	case []any:
		c, ok := cached.([]any)
		if !ok || len(c) != len(s) {
			return different
		}
		v := same
		for i := range c {
			v = min(v, k.equalJSON(c[i], s[i]))
		}
		return v
	case json.Number:
		switch c := cached.(type) {
		case json.Number:
			return equalDecimals(string(c), string(s))
		case string: // types for decimals read numbers and write strings
			return undecidedIf(k != keysAll && equalRationals(c, string(s)))
		}
	case string:
		switch c := cached.(type) {
		case string:
			if k == keysAll {
				return sameIf(c == s)
			}
			return equalStrings(c, s)
		case json.Number:
			return undecidedIf(k != keysAll && equalRationals(string(c), s))
		}
	case bool:
		return sameIf(cached == s)
	}
	return different
}

// equalObjects compares two objects by the rules of encoding/json: it matches the fields of a struct without regard to case, leaves a
// field without a key at its zero value, and drops a key without a field.
func (k jsonKeys) equalObjects(cached, stored map[string]any) verdict {
	v := same
	matched := make(map[string]bool)
	for name, value := range cached {
		if s, ok := stored[name]; ok {
			v, matched[name] = min(v, k.equalJSON(value, s)), true
			continue
		}
		if k == keysAll {
			return different
		}
		best, decoded := different, false
		for key, s := range stored {
			if similarNames(name, key) {
				best, matched[key] = max(best, k.equalJSON(value, s)), true
				decoded = decoded || strings.EqualFold(name, key)
			}
		}
		if !decoded && isZero(value) { // encoding/json does not fill UnitPrice from unit_price
			best = max(best, k.ifStruct())
		}
		v = min(v, best)
	}
	if len(matched) < len(stored) {
		v = min(v, k.ifStruct())
	}
	return v
}

// similarNames ignores case and underscores.
func similarNames(a, b string) bool {
	return strings.EqualFold(strings.ReplaceAll(a, "_", ""), strings.ReplaceAll(b, "_", ""))
}

func isObject(value any) bool {
	_, ok := value.(map[string]any)
	return ok
}

// isZero reports whether a value can be the JSON of a zero value of Go.
func isZero(value any) bool {
	switch v := value.(type) {
	case map[string]any:
		for _, field := range v {
			if !isZero(field) {
				return false
			}
		}
		return true
	case []any: // an array of a fixed length
		for _, element := range v {
			if !isZero(element) {
				return false
			}
		}
		return true
	case json.Number:
		return equalRationals(string(v), "0")
	}
	return value == nil || value == false || value == "" || value == "0" || value == zeroTime || value == zeroUUID
}
