package track

import (
	"cmp"
	"reflect"
	"regexp"
	"strconv"
	"time"
)

// This file finds the times that an argument, an id or a column may stand for. They are called its
// readings. times.go decides what they mean for caching.

// longestText limits the texts that are searched for times.
const longestText = 256

var timeInText = regexp.MustCompile(`(\d{4}-\d\d-\d\d)[T ](\d\d:\d\d)(:\d\d(?:\.\d+)?)? ?(Z|[+-]\d\d(?::?\d\d)?)?|\b\d{10,19}\b`)

// timesOf returns the times that one of sqldeps.Leaves may stand for.
func timesOf(v reflect.Value) []time.Time {
	switch n, isNumber := integerOf(v); {
	case isNumber:
		return appendUnixTimes(nil, n)
	case v.Kind() == reflect.Struct:
		return []time.Time{v.Interface().(time.Time)}
	case v.Kind() == reflect.String && v.Len() <= longestText:
		return appendTextTimes(nil, v.String())
	}
	return nil
}

func integerOf(v reflect.Value) (_ int64, isNumber bool) {
	switch {
	case v.CanInt():
		return v.Int(), true
	case v.CanUint():
		return int64(v.Uint()), true
	case v.CanFloat():
		return int64(v.Float()), true
	}
	return 0, false
}

// firstUnixTime is in 2001. Smaller numbers are taken for no times.
const firstUnixTime = 1e9

// appendUnixTimes appends the times that a number may stand for. Most large numbers are ids, amounts or
// addresses, so a number counts only in the forms that programs compute from the clock: the present,
// the present plus or minus a round duration, or the beginning of a day close to the present.
func appendUnixTimes(all []time.Time, n int64) []time.Time {
	if n <= firstUnixTime {
		return all
	}
	for _, t := range [...]time.Time{time.Unix(n, 0), time.UnixMilli(n), time.UnixMicro(n), time.Unix(0, n)} {
		if isPresent(t) || isRoundlyAway(t) || isAboutToday(t) && isWhole(t, quarterHour) {
			all = append(all, t)
		}
	}
	return all
}

// isRoundlyAway reports whether t is the present plus or minus whole minutes within a day, or whole
// hours within 400 days. The program may have read the clock up to three seconds ago.
func isRoundlyAway(t time.Time) bool {
	const day, maxDelay = 24 * time.Hour, 3 * time.Second
	ago := time.Since(t)
	unit := time.Minute
	if ago.Abs() > day {
		unit = time.Hour
	}
	delay := ago - ago.Round(unit)
	return ago.Abs() < 400*day && delay > -time.Second && delay < maxDelay // the program may have rounded up
}

// isAboutToday reports whether t is within two days of the present.
func isAboutToday(t time.Time) bool { return time.Since(t).Abs() < 48*time.Hour }

var dateInText = regexp.MustCompile(`\b\d{4}-\d\d-\d\d\b`)

// datesIn returns noon in UTC of each date in v, if v is a text.
func datesIn(v reflect.Value) (all []time.Time) {
	if v.Kind() != reflect.String || v.Len() > longestText {
		return nil
	}
	for _, text := range dateInText.FindAllString(v.String(), -1) {
		if midnight, err := time.Parse(time.DateOnly, text); err == nil {
			all = append(all, midnight.Add(12*time.Hour))
		}
	}
	return all
}

// appendTextTimes appends the times that occur in a text. A time without a zone counts both as UTC and as local.
func appendTextTimes(all []time.Time, text string) []time.Time {
	for _, m := range timeInText.FindAllStringSubmatch(text, -1) {
		if n, err := strconv.ParseInt(m[0], 10, 64); err == nil {
			all = appendUnixTimes(all, n)
		}
		for _, zone := range []string{"", "Z07:00", "Z0700", "Z07"} {
			for _, place := range []*time.Location{time.UTC, time.Local} {
				if t, err := time.ParseInLocation(time.DateTime+zone, m[1]+" "+m[2]+cmp.Or(m[3], ":00")+m[4], place); err == nil {
					all = append(all, t)
				}
			}
		}
	}
	return all
}
