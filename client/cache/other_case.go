package cache

import (
	"errors"
	"reflect"
	"slices"

	"github.com/leasecache/leasecache/client/internal/typed"
)

// A database may take Ann and ann for the same row, and a writer cannot name all such spellings:
//
//	1: a reader asks for Ann, and caches the row of ann. 2: a writer updates ann. 3: the value of Ann stays.
//
// So a write names its own id and that in lower case, and a value is cached only under the spelling of its row or in lower case.

var errOtherCase = errors.New("its value has the id only in another case, or with other trailing spaces")

// hasOtherCase reports whether a value shows that the database has found its row by another spelling of the id.
func (c *Cache[K, V]) hasOtherCase(id K, value *V) bool {
	if c.normalize != nil || c.marked || !c.keys.HasText() { // a loader of sqlcache depends on no write's spelling
		return false
	}
	_, unusual := c.keys.LowerID(c.text(id))
	return slices.ContainsFunc(unusual, func(asked string) bool {
		lower, hasOther := typed.Lower(asked), false
		hasOwn := hasText(reflect.ValueOf(value), maxTextDepth, func(text string) bool {
			hasOther = hasOther || len(text) <= maxGrowth*len(asked)+maxPadding && typed.Lower(text) == lower
			return text == asked
		})
		return hasOther && !hasOwn
	})
}

const (
	maxTextDepth = 8
	// A longer text is no spelling of the id. A letter may take more bytes in another case, and a column may pad its text.
	maxGrowth, maxPadding = 3, 255
)

// hasText reports whether a value has a text for which a function is true.
func hasText(v reflect.Value, depth int, is func(text string) bool) bool {
	switch kind := v.Kind(); {
	case kind == reflect.String:
		return is(v.String())
	case depth == 0:
	case kind == reflect.Pointer, kind == reflect.Interface:
		return hasText(v.Elem(), depth-1, is)
	case kind == reflect.Struct:
		for i := range v.NumField() {
			if hasText(v.Field(i), depth-1, is) {
				return true
			}
		}
	case kind == reflect.Slice && v.Type().Elem().Kind() == reflect.Uint8:
		return is(string(v.Bytes()))
	case kind == reflect.Slice, kind == reflect.Array, kind == reflect.Map:
		for _, element := range v.Seq2() {
			if hasText(element, depth-1, is) {
				return true
			}
		}
	}
	return false
}
