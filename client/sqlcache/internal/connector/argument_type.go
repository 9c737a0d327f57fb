package connector

import (
	"database/sql/driver"
	"encoding"
	"encoding/json"
	jsonv2 "encoding/json/v2"
	"fmt"
	"reflect"
	"regexp"
	"sync"
)

// argumentType records which methods of a Go type may decide what pgx sends for a value of that type.
// It is computed once for each type.
type argumentType struct {
	isValuer      bool            // it implements driver.Valuer
	isValuerIfNil bool            // the driver calls Value even for a nil slice or pointer
	isStringer    bool            // pgx may send the result of String
	pgxValuers    []reflect.Value // its methods such as TextValue, as functions of the receiver
	needsJSON     bool            // its JSON does not follow from what is written into the key
	isContainer   bool            // pgx may read it as an array, range or row through its own methods
}

var (
	plainType     argumentType // a type without methods
	argumentTypes sync.Map     // *argumentType by reflect.Type
)

func argumentTypeOf(t reflect.Type) *argumentType {
	if t.Kind() == reflect.Interface || t.PkgPath() == "" && t.NumMethod() == 0 {
		return &plainType
	}
	known, ok := argumentTypes.Load(t)
	if !ok {
		known, _ = argumentTypes.LoadOrStore(t, newArgumentType(t))
	}
	return known.(*argumentType)
}

// stablePackages matches the packages whose methods depend only on the value and not on the program's
// release. Calling those methods would only make keys slower.
var stablePackages = regexp.MustCompile(`^(time|uuid|net|net/netip|encoding/json(/.*)?|github\.com/jackc/pgx/v\d+/pgtype)$`)

func newArgumentType(t reflect.Type) *argumentType {
	named := t
	if t.Kind() == reflect.Pointer {
		named = t.Elem()
	}
	a := &argumentType{isValuer: implements[driver.Valuer](t)}
	if stablePackages.MatchString(named.PkgPath()) {
		return a
	}
	a.isValuerIfNil = a.isValuer && (t == named || !implements[driver.Valuer](named))
	a.isStringer = !a.isValuer && implements[fmt.Stringer](t)
	a.pgxValuers = pgxValuersOf(t)
	a.needsJSON = a.isValuer && isOpaque(t.Kind()) || marshalsItself(reflect.PointerTo(named))
	a.isContainer = implements[interface{ Index(int) any }](t) || implements[interface{ Bounds() (_, _ any) }](t)
	return a
}

func implements[I any](t reflect.Type) bool { return t.Implements(reflect.TypeFor[I]()) }

// marshalsItself reports whether package json calls a method of t to encode it.
func marshalsItself(t reflect.Type) bool {
	return implements[json.Marshaler](t) || implements[jsonv2.MarshalerTo](t) ||
		implements[encoding.TextMarshaler](t) || implements[encoding.TextAppender](t)
}

// pgxValuersOf returns the methods with which t implements interfaces such as pgtype.TextValuer. They
// are found by name, because programs that use lib/pq must not link pgx. Each name is a constant in a
// call of its own, since the linker would otherwise keep every exported method of the whole program.
func pgxValuersOf(t reflect.Type) (methods []reflect.Value) {
	add := func(m reflect.Method, found bool) {
		if found && m.Type.NumIn() == 1 && m.Type.NumOut() == 2 && m.Type.Out(1) == reflect.TypeFor[error]() {
			methods = append(methods, m.Func)
		}
	}
	add(t.MethodByName("BitsValue"))
	add(t.MethodByName("BoolValue"))
	add(t.MethodByName("BoxValue"))
	add(t.MethodByName("BytesValue"))
	add(t.MethodByName("CircleValue"))
	add(t.MethodByName("DateValue"))
	add(t.MethodByName("Float64Value"))
	add(t.MethodByName("HstoreValue"))
	add(t.MethodByName("Int64Value"))
	add(t.MethodByName("IntervalValue"))
	add(t.MethodByName("LineValue"))
	add(t.MethodByName("LsegValue"))
	add(t.MethodByName("NetipPrefixValue"))
	add(t.MethodByName("NumericValue"))
	add(t.MethodByName("PathValue"))
	add(t.MethodByName("PointValue"))
	add(t.MethodByName("PolygonValue"))
	add(t.MethodByName("TextValue"))
	add(t.MethodByName("TIDValue"))
	add(t.MethodByName("TimeValue"))
	add(t.MethodByName("TimestampValue"))
	add(t.MethodByName("TimestamptzValue"))
	add(t.MethodByName("TSVectorValue"))
	add(t.MethodByName("Uint32Value"))
	add(t.MethodByName("Uint64Value"))
	add(t.MethodByName("UUIDValue"))
	return methods
}
