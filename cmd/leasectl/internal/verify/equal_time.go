package verify

import (
	"encoding/json"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// equalTimestamp compares a cached value with a date or a timestamp.
func equalTimestamp(cached any, c cell) verdict {
	text, _ := cached.(string)
	got, okGot := parseTime(text)
	want, okWant := parseTime(c.text)
	switch {
	case okGot && okWant:
		// Ignore the digits that the loader has cut off. JavaScript keeps milliseconds, and many formats keep only seconds.
		if !strings.ContainsAny(text, ".,") {
			want = want.Truncate(time.Second)
		} else if got.Equal(got.Truncate(time.Millisecond)) {
			want = want.Truncate(time.Millisecond)
		}
		// A driver may attach its own zone to a column that has none, as MySQL's does with loc=.
		_, offset := want.Zone()
		return sameIf(got.Equal(want) || c.kind == kindWallClock && offset == 0 && wallClock(got).Equal(want))
	case (okGot || isInfinity(text)) && (okWant || isInfinity(c.text)):
		return sameIf(strings.EqualFold(text, c.text))
	}
	return undecided
}

func isInfinity(text string) bool {
	return strings.EqualFold(strings.TrimPrefix(text, "-"), "infinity")
}

// wallClock returns the time in UTC that has the same date and time of day.
func wallClock(t time.Time) time.Time {
	_, offset := t.Zone()
	return t.Add(time.Duration(offset) * time.Second).UTC()
}

// isZeroDate reports whether text is MySQL's zero DATE or DATETIME. Its Go driver returns the zero time for them.
func isZeroDate(text string) bool {
	return text == zeroTime || strings.HasPrefix(text, "0000-00-00") && strings.Trim(text, "0-:. ") == ""
}

// isGoTime reports whether text has the form in which a time.Time writes itself.
func isGoTime(text string) bool {
	t, err := time.Parse(time.RFC3339, text)
	return err == nil && t.Format(time.RFC3339Nano) == text
}

// parseTime parses a time in any usual form. One without a zone is UTC, as for the drivers.
func parseTime(text string) (time.Time, bool) {
	if isZeroDate(text) {
		return time.Time{}, true
	}
	const local = "2006-01-02T15:04:05"
	text, _, _ = strings.Cut(strings.Replace(text, " ", "T", 1), " m=") // Time.String appends the monotonic clock
	for _, layout := range []string{
		time.RFC3339, local, time.DateOnly, local + "Z07", local + "Z0700", local + "Z07:00:00", local + " -0700 MST", "2006-01-02T15:04",
	} {
		if t, err := time.Parse(layout, text); err == nil {
			return t, true
		}
	}
	return time.Time{}, false
}

// equalUnixTime compares a cached time with an integer that counts from 1970, in any usual unit.
func equalUnixTime(cached time.Time, stored string) verdict {
	n, err := strconv.ParseInt(stored, 10, 64)
	if err == nil && (n == cached.Unix() || n == cached.UnixMilli() || n == cached.UnixMicro() || n == cached.UnixNano()) {
		return same
	}
	return undecided // the integer may count something else
}

var clockText = regexp.MustCompile(`^([-+]?)(\d+):(\d\d)(?::(\d\d(?:\.\d+)?))?(Z|[-+][\d:]+)?$`)

// parseClock parses a time of day with an optional offset. MySQL's TIME and an interval may also be negative, or longer than a day.
func parseClock(text string) (clock, offset time.Duration, ok bool) {
	m := clockText.FindStringSubmatch(text)
	if m == nil {
		return 0, 0, false
	}
	clock, err := time.ParseDuration(m[1] + m[2] + "h" + m[3] + "m0" + m[4] + "s")
	if zone := m[5]; len(zone) > 1 && err == nil {
		if !strings.Contains(zone, ":") {
			zone += ":00"
		}
		offset, _, ok = parseClock(zone)
		return clock, offset, ok
	}
	return clock, 0, err == nil
}

// equalClock compares a cached value with TIME or TIMETZ.
func equalClock(cached any, stored string) verdict {
	want, wantOffset, ok := parseClock(stored)
	if !ok {
		return undecided
	}
	text, _ := cached.(string)
	if got, offset, ok := parseClock(text); ok {
		return sameIf(offset == wantOffset && (got == want || !strings.Contains(text, ".") && got == want.Truncate(time.Second)))
	}
	if t, ok := parseTime(text); ok { // each driver adds another date
		const day = 24 * time.Hour
		sinceMidnight := func(t time.Time) time.Duration { return t.Sub(t.Truncate(day)) }
		return sameIf((sinceMidnight(t)-want+wantOffset)%day == 0 || wantOffset == 0 && sinceMidnight(wallClock(t)) == want)
	}
	return equalDuration(cached, want.Microseconds())
}

// equalDuration compares a cached number, or the text of a time.Duration, with a length of time. A number does not name its unit, so it
// may have any from seconds to nanoseconds. But 1000 for one second may as well be an old number of seconds.
func equalDuration(cached any, micros int64) verdict {
	switch c := cached.(type) {
	case json.Number:
		for _, exponent := range []string{"e-6", "", "e3"} {
			if equalRationals(string(c), strconv.FormatInt(micros, 10)+exponent) {
				return same
			}
		}
		return undecidedIf(equalRationals(string(c), strconv.FormatInt(micros, 10)+"e-3"))
	case string:
		if d, err := time.ParseDuration(c); err == nil {
			return sameIf(d.Microseconds() == micros)
		}
	}
	return undecided
}

// interval has the three parts of PostgreSQL's INTERVAL.
type interval struct{ months, days, micros int64 }

// parseInterval parses the default output of the server, such as "1 year 2 mons -3 days +04:05:06", and the similar one of pgx.
func parseInterval(text string) (i interval, ok bool) {
	words := strings.Fields(text)
	for ; len(words) >= 2; words = words[2:] {
		n, err := strconv.ParseInt(words[0], 10, 64)
		switch unit := strings.TrimSuffix(words[1], "s"); {
		case err != nil:
			return i, false
		case unit == "year":
			i.months += 12 * n
		case unit == "mon":
			i.months += n
		case unit == "day":
			i.days += n
		default:
			return i, false
		}
	}
	if len(words) == 0 {
		return i, text != ""
	}
	clock, _, ok := parseClock(words[0])
	i.micros = clock.Microseconds()
	return i, ok
}

// equalInterval compares a cached value with an INTERVAL. In a time.Duration, pgx counts a month as 30 days.
func equalInterval(cached any, stored string) verdict {
	want, ok := parseInterval(stored)
	if !ok {
		return undecided
	}
	if object, ok := cached.(map[string]any); ok { // pgtype.Interval
		months, okMonths := integerField(object, "Months")
		days, okDays := integerField(object, "Days")
		micros, okMicros := integerField(object, "Microseconds")
		if okMonths && okDays && okMicros {
			return sameIf(interval{months, days, micros} == want)
		}
	}
	text, _ := cached.(string)
	if got, ok := parseInterval(text); ok {
		return sameIf(got == want)
	}
	return equalDuration(cached, (30*want.months+want.days)*(24*time.Hour).Microseconds()+want.micros)
}
