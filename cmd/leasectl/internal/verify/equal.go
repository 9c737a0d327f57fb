package verify

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"math/big"
	"slices"
	"strconv"
	"strings"
	"time"
)

type (
	rawBytes string              // a cached value that is not JSON
	document struct{ value any } // cached JSON whose column has JSON as text
)

// equal compares a part of a cached value with a cell of a result. ok is false if their types have nothing in common.
func equal(cached, cell any) (same, ok bool) {
	if stored, isJSON := cell.(jsonText); isJSON { // a loader may decode it, or keep its text
		if equalText(cached, string(stored)) {
			return true, true
		}
		cell = string(stored)
	}
	text, isText := cell.(string)
	switch c := cached.(type) {
	case nil:
		return cell == nil || text == "null", true // the latter in a column of JSON
	case rawBytes:
		if isText || cell == nil {
			return string(c) == text, true
		}
		return equal(string(c), cell)
	case document:
		if cell == nil {
			return c.value == nil, true
		}
		stored, ok := parseJSON(fmt.Append(nil, cell))
		return equalJSON(c.value, stored), ok
	case map[string]any, []any:
		if inner, ok := nullable(c); ok && !equalText(c, text) {
			return equal(inner, cell)
		}
		return equal(document{c}, cell)
	}
	if cell == nil {
		return false, true
	}
	return equalScalar(cached, cell)
}

// equalText reports whether a text is the JSON of a value.
func equalText(value any, text string) bool {
	stored, ok := parseJSON([]byte(text))
	return ok && equalJSON(value, stored)
}

func equalScalar(cached, cell any) (same, ok bool) {
	left, right := fmt.Sprint(cached), fmt.Sprint(cell)
	_, leftBool := cached.(bool)
	if _, rightBool := cell.(bool); leftBool || rightBool {
		a, errA := strconv.ParseBool(left)
		b, errB := strconv.ParseBool(right)
		return a == b, errA == nil && errB == nil
	}
	switch c := cell.(type) {
	case time.Time:
		return equalTimes(left, c)
	case float64: // drivers widen a column of 32 bits, and JSON has its shortest text
		f, err := strconv.ParseFloat(left, 64)
		short, _ := equalNumbers(left, strconv.FormatFloat(c, 'g', -1, 32))
		return cmp.Compare(f, c) == 0 || short && float64(float32(c)) == c, err == nil
	case string:
		if _, isText := cached.(string); isText { // JSON has a []byte in base64, and replaces invalid UTF-8
			return left == string([]rune(c)) || left == base64.StdEncoding.EncodeToString([]byte(c)), true
		}
	}
	return equalNumbers(left, right)
}

// equalNumbers is exact, except that the cache may have a long fraction as a float64 holds it.
func equalNumbers(cached, stored string) (same, ok bool) {
	a, okA := new(big.Rat).SetString(cached)
	b, okB := new(big.Rat).SetString(stored)
	if !okA || !okB { // perhaps NaN or an infinity
		x, errX := strconv.ParseFloat(cached, 64)
		y, errY := strconv.ParseFloat(stored, 64)
		return cmp.Compare(x, y) == 0, errX == nil && errY == nil
	}
	if a.Cmp(b) == 0 || b.IsInt() {
		return a.Cmp(b) == 0, true
	}
	rounded, _ := b.Float64()
	shortest, finite := new(big.Rat).SetString(strconv.FormatFloat(rounded, 'g', -1, 64))
	return finite && a.Cmp(shortest) == 0, true
}

// equalTimes ignores the digits that a loader has cut off. JavaScript keeps milliseconds, and many formats only seconds.
func equalTimes(cached string, stored time.Time) (same, ok bool) {
	t, ok := parseTime(cached)
	switch {
	case !strings.ContainsAny(cached, ".,"):
		stored = stored.Truncate(time.Second)
	case t.Equal(t.Truncate(time.Millisecond)):
		stored = stored.Truncate(time.Millisecond)
	}
	return t.Equal(stored), ok
}

func equalJSON(cached, stored any) bool {
	switch a := cached.(type) {
	case map[string]any:
		b, ok := stored.(map[string]any)
		return ok && maps.EqualFunc(a, b, equalJSON)
	case []any:
		b, ok := stored.([]any)
		return ok && slices.EqualFunc(a, b, equalJSON)
	case json.Number:
		b, _ := stored.(json.Number)
		same, _ := equalNumbers(string(a), string(b))
		return same
	}
	return cached == stored
}

// nullable returns what the JSON of an sql.NullString, or its like, stands for.
func nullable(value any) (inner any, ok bool) {
	object, _ := value.(map[string]any)
	valid, ok := object["Valid"].(bool)
	for name, v := range object {
		if valid && name != "Valid" {
			inner = v
		}
	}
	return inner, ok && len(object) == 2
}

// parseTime takes a time without a zone as UTC, as the drivers do.
func parseTime(text string) (time.Time, bool) {
	const local = "2006-01-02T15:04:05"
	for _, layout := range []string{time.RFC3339, local, time.DateOnly, local + "Z07", local + "Z0700"} {
		if t, err := time.Parse(layout, strings.Replace(text, " ", "T", 1)); err == nil {
			return t, true
		}
	}
	return time.Time{}, false
}

// isEmpty reports whether the option omitempty of encoding/json leaves a cell out.
func isEmpty(cell any) bool {
	if n, ok := cell.(json.Number); ok {
		zero, _ := equalNumbers("0", string(n))
		return zero
	}
	return slices.Contains([]any{nil, false, 0.0, "", "[]", "{}", jsonText("[]"), jsonText("{}")}, cell)
}

// maxExcerpt is in characters.
const maxExcerpt = 60

// excerpt returns the beginning of a value as JSON.
func excerpt(value any) string {
	if d, ok := value.(document); ok {
		value = d.value
	}
	data, err := json.Marshal(value)
	if err != nil { // NaN
		return fmt.Sprint(value)
	}
	text := fmt.Sprintf("%.*s", maxExcerpt, data)
	if len(text) < len(data) {
		text += "…"
	}
	return text
}
