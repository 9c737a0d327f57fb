package sqldeps

import (
	"database/sql/driver"
	"fmt"
	"iter"
	"reflect"
	"regexp"
	"strings"
	"time"
)

var (
	clockWord = regexp.MustCompile(`(?i)(^|[^a-z])(now|today|tomorrow|yesterday)($|[^a-z])`)
	unescaped = strings.NewReplacer(`\`, "", `"`, "") // as in the text of an array or a range
)

// neverTimes are the types of parameters that do not read the clock, whatever text they get.
var neverTimes = []string{"text", "character varying", "character", "name", "citext", "bytea", "json", "jsonb", "tsquery"}

// readsClock reports whether a text may depend on the clock if it is taken for a time.
func readsClock(text string) bool { return clockWord.MatchString(unescaped.Replace(text)) }

// CheckArguments returns a *Refusal if the statement's result with these arguments cannot be cached. It does not show them.
func (s *Statement) CheckArguments(args []any) error {
	if len(args) != len(s.mayBeTime) {
		return refuse("pass only the values of $1, $2 and so on", "it has %d parameters, but %d arguments", len(s.mayBeTime), len(args))
	}
	for i, arg := range args {
		if s.mayBeTime[i] && hasClockText(arg) {
			return refuse(cureClock, "the argument $%d is a text such as 'now' or 'today', which reads the clock", i+1)
		}
	}
	return nil
}

func hasClockText(arg any) bool {
	for v := range Leaves(arg) {
		if !v.IsValid() || v.Kind() == reflect.String && readsClock(v.String()) {
			return true
		}
	}
	return false
}

// Leaves yields every text, number and time.Time that a driver may take from an argument. It yields the zero Value for what is nested too deeply.
func Leaves(arg any) iter.Seq[reflect.Value] {
	return func(yield func(reflect.Value) bool) { walk(reflect.ValueOf(arg), 0, yield) }
}

// walk passes the leaves of a value to yield. It returns false once yield has.
func walk(v reflect.Value, depth int, yield func(reflect.Value) bool) bool {
	const maxDepth = 16
	if !v.IsValid() || (v.Kind() == reflect.Pointer || v.Kind() == reflect.Interface) && v.IsNil() {
		return true
	}
	if depth == maxDepth {
		yield(reflect.Value{})
		return false
	}
	if v.CanInterface() && v.Kind() != reflect.Interface {
		switch arg := v.Interface().(type) {
		case time.Time:
			return yield(v)
		case *time.Time:
			return yield(v.Elem())
		case driver.Valuer:
			if value, ok := tryValue(arg); ok {
				return walk(reflect.ValueOf(value), depth+1, yield)
			}
		case fmt.Stringer:
			if text, ok := tryString(arg); ok && !yield(reflect.ValueOf(text)) {
				return false
			}
		}
	}
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		return walk(v.Elem(), depth+1, yield)
	case reflect.Struct:
		for _, field := range v.Fields() {
			if !walk(field, depth+1, yield) {
				return false
			}
		}
	case reflect.Slice, reflect.Array, reflect.Map:
		if v.Kind() == reflect.Slice && v.Type().Elem().Kind() == reflect.Uint8 {
			return yield(reflect.ValueOf(string(v.Bytes())))
		}
		for _, element := range v.Seq2() {
			if !walk(element, depth+1, yield) {
				return false
			}
		}
	default:
		return yield(v)
	}
	return true
}

// tryValue calls a method that the driver might not call itself, so a panic only counts as a failure.
func tryValue(arg driver.Valuer) (_ driver.Value, ok bool) {
	defer func() { _ = recover() }()
	value, err := arg.Value()
	return value, err == nil
}

// tryString is like tryValue, for the method String.
func tryString(arg fmt.Stringer) (_ string, ok bool) {
	defer func() { _ = recover() }()
	return arg.String(), true
}

// clockCall matches the functions and keywords that read the clock.
var clockCall = regexp.MustCompile(`(^| )(now|age|timeofday|(clock|statement|transaction)_timestamp|current_(date|time|timestamp)|localtime(stamp)?)$`)

// cureOfCall returns what to do about a function or keyword whose result depends on more than its arguments.
func cureOfCall(name string) string {
	if clockCall.MatchString(name) {
		return cureClock
	}
	return "write it out in plain SQL; or compute it in the program, put it into the id, and pass it as an argument"
}
