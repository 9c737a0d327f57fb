package batch

import (
	"database/sql/driver"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/leasecache/leasecache/client/sqlfence/internal/rules"
)

var uuidText = regexp.MustCompile(`^\{?[[:xdigit:]]{8}(-[[:xdigit:]]{4}){3}-[[:xdigit:]]{12}\}?$`)

// hasOneSpelling reports whether an id is an integer or a UUID, whose spellings fold knows.
func hasOneSpelling(id any) bool {
	value := reflect.ValueOf(id)
	if value.CanInt() || value.CanUint() || value.Kind() == reflect.Array && value.Type().Elem().Kind() == reflect.Uint8 {
		return true
	}
	switch sent := driverValue(id).(type) {
	case int64:
		return true
	case string:
		return uuidText.MatchString(sent)
	}
	return false
}

// driverValue returns the id itself if only its driver can convert it.
func driverValue(id any) any {
	args := rules.Arguments(id, false)
	if len(args) != 1 {
		return id
	}
	value, err := driver.DefaultParameterConverter.ConvertValue(args[0])
	if err != nil {
		return id
	}
	return value
}

// fold returns the same for the common spellings of an id: in another case, padded, a UUID without hyphens, an instant in another zone.
func fold(id any) any {
	switch value := driverValue(id).(type) {
	case string:
		text := strings.ToLower(strings.TrimRight(value, " "))
		if uuidText.MatchString(text) {
			return strings.ReplaceAll(strings.Trim(text, "{}"), "-", "")
		}
		return text
	case []byte:
		return string(value)
	case time.Time:
		return value.UTC()
	case int64, float64, bool, nil:
		return value
	}
	return id
}

// readings returns the folded ids of the rows that an id may find. A column may take an instant, its clock time, or only its date:
//
//	1: the ids are 10:00 and 11:00 in zone +01:00. 2: the column has no zone. 3: the row of 10:00 has the instant of the second id.
func readings(id any) []any {
	folded := fold(id)
	if _, isTime := folded.(time.Time); !isTime {
		return []any{folded}
	}
	_, offset := driverValue(id).(time.Time).Zone()
	clockTime := folded.(time.Time).Add(time.Duration(offset) * time.Second)
	return slices.Compact([]any{folded, clockTime, clockTime.Truncate(24 * time.Hour)})
}
