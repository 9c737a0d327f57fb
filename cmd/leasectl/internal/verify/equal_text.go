package verify

import (
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// equalText compares a cached value with text. Text may hold JSON, as MariaDB's type JSON is text for the driver, and SQLite has no other
// place for it. It may also be a type that an extension or a user has defined in PostgreSQL.
func (k jsonKeys) equalText(cached any, stored string) verdict {
	document, isJSON := parseJSON([]byte(stored))
	switch c := cached.(type) {
	case string:
		v := equalStrings(c, stored)
		if quoted, ok := document.(string); ok {
			v = max(v, equalStrings(c, quoted))
		}
		return v
	case json.Number, bool:
		return equalNumber(c, cell{kind: kindDecimal, text: stored})
	case []any:
		if !isJSON || isObject(document) { // "{}" is also an empty array of an enum
			return k.equalArray(c, cell{text: stored})
		}
	case map[string]any:
		if !isJSON {
			return equalHstore(c, stored)
		}
	}
	return k.equalJSON(cached, document)
}

var shortestDecimal = regexp.MustCompile(`^-?(0|[1-9][0-9]*)(\.[0-9]*[1-9])?$`)

// equalStrings compares two texts. The loader may have parsed the stored one into a type that writes its own, canonical spelling.
func equalStrings(cached, stored string) verdict {
	if cached == stored || cached == string([]rune(stored)) { // encoding/json replaces invalid UTF-8
		return same
	}
	if id, ok := parseUUID(stored); ok && cached == formatUUID(id) {
		return same
	}
	if addr, err := netip.ParseAddr(stored); err == nil && (cached == addr.String() || cached == addr.Unmap().String()) {
		return same
	}
	if prefix, err := netip.ParsePrefix(stored); err == nil && cached == prefix.String() {
		return same
	}
	if _, ok := parseTime(stored); ok && isGoTime(cached) {
		return equalTimestamp(cached, cell{kind: kindWallClock, text: stored})
	}
	// 1.1 and 1.10 are the same price, but different version numbers.
	return undecidedIf(shortestDecimal.MatchString(cached) && strings.Contains(stored, ".") && equalRationals(cached, stored))
}

// equalBytes compares a cached value with a binary column.
func (k jsonKeys) equalBytes(cached any, stored string) verdict {
	if data, ok := byteArray(cached); ok && !json.Valid([]byte(stored)) {
		return sameIf(data == stored)
	}
	text, isText := cached.(string)
	if !isText {
		return k.equalText(cached, stored)
	}
	if slices.Contains(spellings(stored), text) || k.equalText(text, strings.TrimRight(stored, "\x00")) == same { // BINARY(n) pads with zeros
		return same
	}
	_, notBase64 := base64.StdEncoding.DecodeString(text)
	_, notHex := hex.DecodeString(strings.TrimPrefix(text, `\x`))
	_, notAddress := netip.ParseAddr(text)
	_, isUUID := parseUUID(text)
	isString := utf8.ValidString(stored) || strings.ContainsRune(text, utf8.RuneError)
	return undecidedIf(notBase64 != nil && notHex != nil && notAddress != nil && !isUUID && !isString) // such as a ULID
}

// spellings returns the texts in which programs write bytes.
func spellings(stored string) []string {
	data := []byte(stored)
	digits := hex.EncodeToString(data)
	all := []string{string([]rune(stored)), digits, strings.ToUpper(digits), `\x` + digits}
	for _, e := range []*base64.Encoding{base64.StdEncoding, base64.RawStdEncoding, base64.URLEncoding, base64.RawURLEncoding} {
		all = append(all, e.EncodeToString(data))
	}
	if addr, ok := netip.AddrFromSlice(data); ok {
		all = append(all, addr.String(), addr.Unmap().String())
	}
	if len(data) == 16 {
		swapped := stored[4:8] + stored[2:4] + stored[:2] + stored[8:] // by MySQL's UUID_TO_BIN(id, 1)
		all = append(all, formatUUID(stored), strings.ToUpper(formatUUID(stored)), formatUUID(swapped))
	}
	return all
}

// byteArray returns the bytes in the JSON of a Go array such as [16]byte.
func byteArray(cached any) (string, bool) {
	list, ok := cached.([]any)
	data := make([]byte, len(list))
	for i, element := range list {
		number, _ := element.(json.Number)
		b, err := strconv.ParseUint(string(number), 10, 8)
		if err != nil {
			return "", false
		}
		data[i] = byte(b)
	}
	return string(data), ok
}

// parseUUID returns the 16 bytes of a UUID in any case, with or without hyphens and braces.
func parseUUID(text string) (string, bool) {
	data, err := hex.DecodeString(strings.ReplaceAll(strings.Trim(text, "{}"), "-", ""))
	return string(data), err == nil && len(data) == 16
}

func formatUUID(id string) string {
	return fmt.Sprintf("%x-%x-%x-%x-%x", id[:4], id[4:6], id[6:8], id[8:10], id[10:])
}

// equalUUID compares a cached value with PostgreSQL's UUID.
func equalUUID(cached any, stored string) verdict {
	want, _ := parseUUID(stored)
	text, _ := cached.(string)
	if id, ok := parseUUID(text); ok {
		return sameIf(id == want)
	}
	if id, err := base64.StdEncoding.DecodeString(text); err == nil && len(id) == 16 {
		return sameIf(string(id) == want)
	}
	if id, ok := byteArray(cached); ok {
		return sameIf(id == want)
	}
	return undecidedIf(cached != "")
}

// equalNetwork compares a cached value with INET or CIDR. An address equals the network that has only this address.
func equalNetwork(cached any, stored string) verdict {
	text, _ := cached.(string)
	if object, ok := cached.(map[string]any); ok { // net.IPNet
		encoded, _ := object["Mask"].(string)
		mask, _ := base64.StdEncoding.DecodeString(encoded)
		ones, bits := net.IPMask(mask).Size()
		text = fmt.Sprint(object["IP"])
		if bits == 128 && !strings.Contains(text, ":") {
			text = "::ffff:" + text
		}
		if bits == 0 {
			return undecided
		}
		text += "/" + strconv.Itoa(ones)
	}
	a, okA := parseNetwork(text)
	b, okB := parseNetwork(stored)
	if !okA || !okB {
		return undecidedIf(cached != "")
	}
	return sameIf(a == b)
}

// parseNetwork turns an IPv4 address inside an IPv6 address into IPv4, as net.IP does.
func parseNetwork(text string) (netip.Prefix, bool) {
	prefix, err := netip.ParsePrefix(text)
	if addr, notAddress := netip.ParseAddr(text); notAddress == nil {
		prefix, err = addr.Prefix(addr.BitLen())
	}
	if prefix.Addr().Is4In6() && prefix.Bits() >= 96 {
		prefix = netip.PrefixFrom(prefix.Addr().Unmap(), prefix.Bits()-96)
	}
	return prefix, err == nil
}

// equalMAC compares a cached value with MACADDR or MACADDR8. The JSON of a net.HardwareAddr is base64.
func equalMAC(cached any, stored string) verdict {
	want, _ := net.ParseMAC(stored)
	text, _ := cached.(string)
	got, err := net.ParseMAC(text)
	if err != nil {
		got, err = base64.StdEncoding.DecodeString(text)
	}
	if err != nil || len(got) != len(want) {
		return undecidedIf(cached != "")
	}
	return sameIf(slices.Equal(got, want))
}

// equalSet compares a cached text or list with MySQL's SET, in any order.
func equalSet(cached any, stored string) verdict {
	var members []string
	switch c := cached.(type) {
	case string:
		members = strings.Split(c, ",")
	case []any:
		for _, element := range c {
			member, ok := element.(string)
			if !ok {
				return undecided
			}
			members = append(members, member)
		}
	default:
		return undecided
	}
	sorted := func(all []string) string { return strings.Join(slices.Sorted(slices.Values(all)), ",") }
	return sameIf(sorted(members) == sorted(strings.Split(stored, ",")))
}
