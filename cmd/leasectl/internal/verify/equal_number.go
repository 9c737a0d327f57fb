package verify

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"math/big"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// equalNumber compares a cached value with a number or a boolean.
func equalNumber(cached any, c cell) verdict {
	text := fmt.Sprint(cached)
	if _, isBool := cached.(bool); isBool || c.kind == kindBool {
		a, errA := strconv.ParseBool(text)
		b, errB := strconv.ParseBool(c.text)
		if errA != nil || errB != nil {
			return undecided
		}
		return sameIf(a == b)
	}
	if t, ok := parseTime(text); ok && c.kind == kindInteger { // SQLite often holds a time as a Unix time
		return equalUnixTime(t, c.text)
	}
	a, errA := strconv.ParseFloat(text, 64)
	b, errB := strconv.ParseFloat(c.text, 64)
	switch {
	case equalRationals(text, c.text):
		return same
	case !isNumber(text, errA) || !isNumber(c.text, errB):
		return undecided
	case c.kind == kindInteger:
		return different
	case c.kind == kindReal:
		// A float64 holds the widened value. MySQL's text protocol rounds to six digits.
		widened := float64(float32(b))
		return max(sameIf(cmp.Compare(float32(a), float32(b)) == 0), undecidedIf(equalRationals(text, strconv.FormatFloat(widened, 'g', 6, 64))))
	case c.kind == kindDouble:
		return max(sameIf(cmp.Compare(a, b) == 0), undecidedIf(isFloat32Of(text, b)))
	}
	return equalDecimals(text, c.text)
}

// isNumber reports whether text is a number, given the error of strconv.ParseFloat. A NUMERIC may exceed the range of a float64.
func isNumber(text string, parseErr error) bool { return parseErr == nil || equalRationals(text, text) }

// equalDecimals compares two decimal numbers. The loader may have rounded the stored one to a float64 or a float32.
func equalDecimals(cached, stored string) verdict {
	exact, ok := new(big.Rat).SetString(stored)
	if !ok { // NaN or an infinity
		a, errA := strconv.ParseFloat(cached, 64)
		b, errB := strconv.ParseFloat(stored, 64)
		return sameIf(errA == nil && errB == nil && cmp.Compare(a, b) == 0)
	}
	rounded, _ := exact.Float64()
	isFloat64 := equalRationals(cached, strconv.FormatFloat(rounded, 'g', -1, 64))
	switch {
	case equalRationals(cached, stored), isFloat64 && !exact.IsInt():
		return same
	case isFloat64: // an integer above 2^53
		return undecided
	}
	// A float32 would also turn 1000000.01 into 1000000, but programs do not keep such amounts in one. So a float32 is assumed only
	// for finer fractions than cents, or if the cached number has all the digits of one.
	inCents := new(big.Rat).Mul(exact, big.NewRat(100, 1)).IsInt()
	digits := len(strings.Trim(strings.NewReplacer(".", "", "-", "").Replace(cached), "0"))
	return undecidedIf(isFloat32Of(cached, rounded) && !exact.IsInt() && (!inCents || digits >= 7))
}

func isFloat32Of(cached string, stored float64) bool {
	return equalRationals(cached, strconv.FormatFloat(stored, 'g', -1, 32))
}

// equalRationals reports whether both texts are the same finite number.
func equalRationals(a, b string) bool {
	x, okX := new(big.Rat).SetString(a)
	y, okY := new(big.Rat).SetString(b)
	return okX && okY && x.Cmp(y) == 0
}

// equalMoney compares a cached value with PostgreSQL's MONEY, whose symbol and separators depend on the session's locale. A cached
// 100 may be the cents of 1.00, or an old amount.
func equalMoney(cached any, stored string) verdict {
	if _, isBool := cached.(bool); isBool || isObject(cached) || isList(cached) {
		return undecided
	}
	text, digits := fmt.Sprint(cached), signedDigits(stored)
	if !hasCents.MatchString(stored) { // the currency has no decimals, or three
		return undecidedIf(equalRationals(signedDigits(text), digits) || equalRationals(text, digits+"e-3"))
	}
	if equalRationals(text, digits+"e-2") || hasCents.MatchString(text) && equalRationals(signedDigits(text), digits) {
		return same
	}
	return undecidedIf(equalRationals(text, digits))
}

var hasCents = regexp.MustCompile(`[.,]\d\d\D*$`)

var notDigits = regexp.MustCompile(`\D+`)

func signedDigits(amount string) string {
	digits := notDigits.ReplaceAllString(amount, "")
	if strings.ContainsAny(amount, "-(") {
		return "-" + digits
	}
	return digits
}

// equalBitString compares a cached value with PostgreSQL's BIT or VARBIT.
func equalBitString(cached any, stored string) verdict {
	switch c := cached.(type) {
	case string:
		if data, err := base64.StdEncoding.DecodeString(c); err == nil && strings.Trim(c, "01") != "" {
			return sameIf(len(data) == (len(stored)+7)/8 && strings.HasPrefix(binaryDigits(data), stored))
		}
		return different
	case bool:
		return sameIf(c == strings.Contains(stored, "1"))
	case json.Number: // database/sql reads the digits as a decimal number
		binary := equalRationals(string(c), "0b"+stored)
		twoReadings := strings.Trim(string(c), "01") == ""
		return max(sameIf(equalRationals(string(c), stored) || binary && !twoReadings), undecidedIf(binary))
	case map[string]any: // pgtype.Bits
		encoded, _ := c["Bytes"].(string)
		data, err := base64.StdEncoding.DecodeString(encoded)
		if n, ok := integerField(c, "Len"); ok && err == nil {
			return sameIf(n == int64(len(stored)) && strings.HasPrefix(binaryDigits(data), stored))
		}
	}
	return undecided
}

// equalBitField compares a cached value with MySQL's BIT, which is a big-endian number.
func (k jsonKeys) equalBitField(cached any, stored string) verdict {
	n := new(big.Int).SetBytes([]byte(stored))
	switch c := cached.(type) {
	case bool:
		return sameIf(c == (n.Sign() != 0))
	case json.Number:
		return sameIf(equalRationals(string(c), n.String()))
	}
	return k.equalBytes(cached, stored)
}

func binaryDigits(data []byte) string {
	var digits []byte
	for _, b := range data {
		digits = fmt.Appendf(digits, "%08b", b)
	}
	return string(digits)
}

func integerField(object map[string]any, name string) (int64, bool) {
	number, _ := object[name].(json.Number)
	n, err := number.Int64()
	return n, err == nil
}

var coordinate = regexp.MustCompile(`-?[0-9.]+(?:e[-+]?[0-9]+)?`)

// equalGeometry compares a cached text with a geometric type of PostgreSQL. The server and the driver spell numbers differently.
func equalGeometry(cached any, stored string) verdict {
	text, _ := cached.(string)
	if text == "" || !strings.Contains("([{<", text[:1]) {
		return undecided
	}
	sameBracket := strings.HasPrefix(stored, text[:1]) // it tells an open path from a closed one
	return sameIf(sameBracket && slices.EqualFunc(coordinate.FindAllString(text, -1), coordinate.FindAllString(stored, -1), equalRationals))
}
