package config

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/leasecache/leasecache/internal/bytesize"
	"github.com/leasecache/leasecache/internal/certs"
	"github.com/leasecache/leasecache/internal/redact"
	"github.com/leasecache/leasecache/server"
	"github.com/leasecache/leasecache/shard"
)

// The functions below make setters. A setter parses the text of one value into its
// field of Config. Its error completes a sentence that begins with the name of the
// flag, variable or key.

type setter func(c *Config, text string) error

func text(field func(*Config) *string) setter {
	return func(c *Config, s string) error {
		if s == "" {
			return errors.New("is empty")
		}
		*field(c) = s
		return nil
	}
}

// path parses the path of a file or directory.
func path(field func(*Config) *string) setter {
	set := text(field)
	return func(c *Config, s string) error {
		if strings.HasPrefix(s, "~") || strings.HasPrefix(s, "$") {
			return fmt.Errorf("%.80q begins with a %c, which only a shell expands: write the full path", s, s[0])
		}
		if inQuotes(s) {
			// A node may have used such a directory for years.
			if _, err := os.Lstat(s); err != nil {
				return fmt.Errorf("%.80q is a path that begins with a quote", s)
			}
		}
		return set(c, s)
	}
}

// inQuotes reports whether a value still has the quotes around it. Docker's --env-file, the lists
// of Compose and Kubernetes, and systemd's --flag="value" pass them on.
func inQuotes(s string) bool {
	return len(s) > 1 && (s[0] == '"' || s[0] == '\'') && s[len(s)-1] == s[0]
}

// reachable parses the host, with or without a port, at which others reach this node.
func reachable(field func(*Config) *string) setter {
	return func(c *Config, s string) error {
		if err := redact.CheckAddress(s); err != nil {
			return err
		}
		host, port, err := net.SplitHostPort(s)
		if err != nil {
			host, port = s, "1"
		}
		n, err := strconv.ParseUint(port, 10, 16)
		_, noIP := netip.ParseAddr(host)
		if err != nil || n == 0 || host == "" || noIP != nil && strings.ContainsFunc(host, notInHost) {
			return fmt.Errorf("%.80q is not a host such as 10.0.0.1 or n1.example.com, or a host with a port", s)
		}
		*field(c) = s
		return nil
	}
}

// notInHost reports whether a host name cannot contain r. This catches URLs, lists and unexpanded
// variables, and allows names in any alphabet.
func notInHost(r rune) bool {
	return r < 0x80 && r != '.' && r != '-' && r != '_' && !unicode.IsLetter(r) && !unicode.IsDigit(r)
}

func oneOf(field func(*Config) *string, choices ...string) setter {
	return func(c *Config, s string) error {
		s = strings.ToLower(s)
		if !slices.Contains(choices, s) {
			return fmt.Errorf("%.40q is not one of %s", s, strings.Join(choices, ", "))
		}
		*field(c) = s
		return nil
	}
}

func name(field func(*Config) *string) setter {
	return func(c *Config, s string) error {
		*field(c) = s
		return shard.CheckName(s)
	}
}

// addresses parses a comma-separated list of addresses. A trailing comma is allowed.
func addresses(field func(*Config) *[]string) setter {
	return func(c *Config, s string) error {
		if err := redact.CheckAddress(s); err != nil {
			return err
		}
		for one := range strings.SplitSeq(strings.TrimSuffix(s, ","), ",") {
			var a string
			if err := address(func(*Config) *string { return &a })(c, strings.TrimSpace(one)); err != nil {
				return err
			}
			*field(c) = append(*field(c), a)
		}
		return nil
	}
}

// optional returns a setter of some kind that also accepts an empty value.
func optional(kind func(func(*Config) *string) setter, field func(*Config) *string) setter {
	set := kind(field)
	return func(c *Config, s string) error {
		if s == "" {
			*field(c) = s
			return nil
		}
		return set(c, s)
	}
}

// orNone returns a setter of some kind that also accepts server.NoPort. An empty value means the same.
func orNone(kind func(func(*Config) *string) setter, field func(*Config) *string) setter {
	set := kind(field)
	return func(c *Config, s string) error {
		if s == "" || strings.EqualFold(s, server.NoPort) {
			*field(c) = server.NoPort
			return nil
		}
		return set(c, s)
	}
}

// orZero returns a setter that also accepts a duration of 0, which means never and is below the minimum.
func orZero(set setter) setter {
	return func(c *Config, s string) error {
		err := set(c, s)
		if d, bad := parseDuration(s); err != nil && bad == nil && d == 0 {
			return nil // the field is still 0
		}
		if err != nil && !strings.ContainsAny(s, "0123456789") { // off, false, never
			return fmt.Errorf("%w; 0 disables it", err)
		}
		return err
	}
}

// mode parses the permissions of a file, in octal.
func mode(field func(*Config) *fs.FileMode) setter {
	return func(c *Config, s string) error {
		n, err := strconv.ParseUint(s, 8, 32)
		if err != nil || n > 0o777 {
			return fmt.Errorf("%.40q is not a mode in octal such as 0700", s)
		}
		*field(c) = fs.FileMode(n)
		return nil
	}
}

func boolean(field func(*Config) *bool) setter {
	return func(c *Config, s string) error {
		b, err := strconv.ParseBool(strings.ToLower(s))
		if err != nil {
			return fmt.Errorf("%.40q is neither true nor false", s)
		}
		*field(c) = b
		return nil
	}
}

func number[N int | uint32](field func(*Config) *N, least, most N) setter {
	return func(c *Config, s string) error {
		n, err := strconv.ParseInt(s, 10, 64)
		if err != nil || n < int64(least) || n > int64(most) {
			return fmt.Errorf("%.40q is not a number from %d to %d", s, least, most)
		}
		*field(c) = N(n)
		return nil
	}
}

func duration(field func(*Config) *time.Duration, least, most time.Duration) setter {
	return func(c *Config, s string) error {
		d, err := parseDuration(s)
		if err != nil || d < least || d > most {
			hint := ""
			if _, err := strconv.ParseFloat(s, 64); err == nil {
				hint = "; it needs a unit, such as " + s + "s"
			}
			return fmt.Errorf("%.40q is not a duration from %v to %v%s", s, least, most, hint)
		}
		*field(c) = d
		return nil
	}
}

// parseDuration reads 1m30s, and also 10 sec and 5 Minutes.
func parseDuration(s string) (time.Duration, error) {
	return time.ParseDuration(durationPart.ReplaceAllStringFunc(strings.ToLower(s), func(part string) string {
		number, unit := durationPart.FindStringSubmatch(part)[1], durationPart.FindStringSubmatch(part)[2]
		if short, ok := shortUnits[strings.TrimSuffix(unit, "s")]; ok {
			unit = short
		}
		return number + unit
	}))
}

var (
	durationPart = regexp.MustCompile(`([0-9.]+) *([a-z]+) *`)
	shortUnits   = map[string]string{
		"msec": "ms", "millisecond": "ms", "sec": "s", "second": "s", "min": "m", "minute": "m", "hr": "h", "hour": "h",
	}
)

func bytes[N int | int64](field func(*Config) *N, least, most N) setter {
	return func(c *Config, s string) error {
		n, err := bytesize.Parse(s)
		if err != nil {
			return err
		}
		if n < int64(least) || n > int64(most) {
			hint := ""
			if _, err := strconv.ParseUint(s, 10, 63); err == nil {
				hint = "; a number without a unit means bytes" // unlike memcached's -m 64, which is MiB
			}
			return fmt.Errorf("%.40q is not a size from %s to %s%s", s, bytesize.Format(int64(least)), bytesize.Format(int64(most)), hint)
		}
		*field(c) = N(n)
		return nil
	}
}

func address(field func(*Config) *string) setter {
	return func(c *Config, s string) error {
		if err := redact.CheckAddress(s); err != nil {
			return err
		}
		host, port, err := net.SplitHostPort(s)
		if err == nil {
			_, err = strconv.ParseUint(port, 10, 16)
		}
		switch {
		case err != nil:
			return fmt.Errorf("%.80q is not an address such as 127.0.0.1:11211", s)
		case host == "*":
			return fmt.Errorf("%.80q is not an address: write 0.0.0.0:%s to listen on all interfaces", s, port)
		}
		*field(c) = s
		return nil
	}
}

// maxKey is the longest key of the protocol, in bytes.
const maxKey = 250

func prefixes(field func(*Config) *[]string) setter {
	return func(c *Config, s string) error {
		ok := len(s) >= 1 && len(s) <= maxKey
		for i := 0; ok && i < len(s); i++ {
			ok = s[i] > ' ' && s[i] != 0x7f
		}
		if !ok || inQuotes(s) {
			return fmt.Errorf("%.40q is not a key prefix: 1 to %d bytes without spaces", s, maxKey)
		}
		*field(c) = append(*field(c), s)
		return nil
	}
}

func level(field func(*Config) *slog.Level) setter {
	return func(c *Config, s string) error {
		var l string
		if err := oneOf(func(*Config) *string { return &l }, "debug", "info", "warn", "error")(c, s); err != nil {
			return err
		}
		return field(c).UnmarshalText([]byte(l))
	}
}

// bytesOrZero is bytes for a setting in which 0 has a meaning of its own.
func bytesOrZero(field func(*Config) *int64, least, most int64) setter {
	return func(c *Config, s string) error {
		if bytes(field, 0, 0)(c, s) == nil {
			return nil
		}
		return bytes(field, least, most)(c, s)
	}
}

// orAuto returns a setter that also accepts auto, for which the node chooses the value.
func orAuto(set setter) setter {
	return func(c *Config, s string) error {
		if strings.EqualFold(s, "auto") {
			return nil
		}
		return set(c, s)
	}
}

func setWarmRestart(c *Config, text string) error {
	if strings.EqualFold(text, "auto") {
		text = "15m"
	}
	return orZero(duration(func(c *Config) *time.Duration { return &c.WarmRestart }, time.Second, 1000*time.Hour))(c, text)
}

func setJoinToken(c *Config, text string) (err error) {
	if text != "" {
		c.JoinToken, err = certs.ParseToken(text)
	}
	return err
}
