package compare

import (
	"fmt"
	"reflect"
	"strings"
)

// IsMessage reports whether a struct is a protobuf message, or embeds one.
func IsMessage(t reflect.Type) bool {
	_, ok := reflect.Zero(reflect.PointerTo(t)).Interface().(interface{ ProtoMessage() })
	return ok
}

// isHidden reports whether a name is that of a field of an opaque message, which only protobuf's own codecs can reach.
func isHidden(name string) bool { return strings.HasPrefix(name, "xxx_hidden_") }

// hasVanished reports whether a hidden field has lost all of its data. Such a field can have the same data in several forms, so
// other differences say nothing. message is the decoded one, to which is belongs.
func hasVanished(was, is, message reflect.Value) bool {
	if isEmpty(was) || !isEmpty(is) {
		return false
	}
	decodeLazyFields(message)
	return isEmpty(is)
}

// isCleared reports whether a message lacks a field that has a default. Clearing such a field leaves its old data in place, and
// resets only its bit in XXX_presence. The bits are in the order of the fields, which follow the message's state.
func isCleared(message reflect.Value, f reflect.StructField) bool {
	if !strings.Contains(f.Tag.Get("protobuf"), ",def=") {
		return false
	}
	words := message.FieldByName("XXX_presence")
	bit := f.Index[0] - 1
	return words.Kind() == reflect.Array && bit/32 < words.Len() && words.Index(bit/32).Uint()&(1<<(bit%32)) == 0
}

// isEmpty is also true for a pointer to an empty list, which the builder of a message makes.
func isEmpty(field reflect.Value) bool {
	if field.Kind() == reflect.Pointer && field.Elem().Kind() == reflect.Slice {
		field = field.Elem()
	}
	if field.Kind() == reflect.Slice || field.Kind() == reflect.Map {
		return field.Len() == 0
	}
	return field.IsZero()
}

// decodeLazyFields prints a message, because a lazy field stays nil until something reads it.
func decodeLazyFields(message reflect.Value) {
	undecoded := message.FieldByName("XXX_lazyUnmarshalInfo")
	if undecoded.IsValid() && !undecoded.IsZero() {
		_ = fmt.Sprint(message.Addr().Interface()) // fmt also catches the panic of a message that a codec has damaged
	}
}
