// Package bytesize parses and formats sizes such as 64MiB, as used in flags.
package bytesize

import (
	"fmt"
	"math"
	"strconv"
	"strings"
)

var units = []struct {
	name string
	size int64
}{{"TiB", 1 << 40}, {"GiB", 1 << 30}, {"MiB", 1 << 20}, {"KiB", 1 << 10}}

// Parse reads a number of bytes: 1048576, 1024KiB, 1 MiB, 1M. Each unit is a power of 1024.
// MB and similar units are rejected, because some programs use them for powers of 1000.
func Parse(s string) (int64, error) {
	digits, factor, hint := s, int64(1), ""
	for _, u := range units {
		for _, suffix := range []string{u.name, u.name[:1]} {
			if len(s) > len(suffix) && strings.EqualFold(s[len(s)-len(suffix):], suffix) {
				digits, factor = strings.TrimRight(s[:len(s)-len(suffix)], " "), u.size
			}
		}
		if n := len(s) - 2; n > 0 && strings.EqualFold(s[n:], u.name[:1]+"B") {
			if number := strings.TrimRight(s[:n], " "); strings.Trim(number, "0123456789") == "" {
				hint = "; write " + number + u.name
			}
		}
	}
	switch {
	case strings.Contains(s, "."):
		hint = "; write a whole number of a smaller unit"
	case strings.HasSuffix(s, "/s"):
		hint = "; leave out /s"
	}
	n, err := strconv.ParseUint(digits, 10, 63)
	if err != nil || n > uint64(math.MaxInt64/factor) {
		return 0, fmt.Errorf("%.40q is not a size such as 64MiB or 1GiB%s", s, hint)
	}
	return int64(n) * factor, nil
}

// Format writes a size exactly, in the largest unit that divides it.
func Format(n int64) string {
	for _, u := range units {
		if n >= u.size && n%u.size == 0 {
			return strconv.FormatInt(n/u.size, 10) + u.name
		}
	}
	return strconv.FormatInt(n, 10) + " bytes"
}
