package clone

import (
	"encoding/json"
	"maps"
	"math/big"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/leasecache/leasecache/client/internal/typeinfo"
)

// knownDecoders are the packages whose decoders depend on their input alone, and build only trees.
var knownDecoders = []string{
	"encoding/json", "encoding/json/jsontext", "math/big", "net", "net/netip", "time", "uuid",
	"github.com/google/uuid", "github.com/jackc/pgx/v5/pgtype", "github.com/shopspring/decimal",
}

func hasKnownDecoder(t reflect.Type) bool { return slices.Contains(knownDecoders, t.PkgPath()) }

// isImmutable reports whether a type has private references whose targets none of its methods changes.
func isImmutable(t reflect.Type) bool {
	return t.Kind() == reflect.Struct && (t.PkgPath() == "github.com/shopspring/decimal" || t.PkgPath() == "net/netip")
}

func detachInt(v reflect.Value) bool {
	n := v.Addr().Interface().(*big.Int)
	*n = *new(big.Int).Set(n)
	return true
}

func detachTree(v reflect.Value) (ok bool) {
	place := v.Addr().Interface().(*any)
	*place, ok = copyTree(*place)
	return ok
}

func copyTree(tree any) (_ any, ok bool) {
	switch tree := tree.(type) {
	case map[string]any:
		own := maps.Clone(tree)
		for key, value := range tree {
			if isPlain(value) {
				continue
			}
			if own[key], ok = copyTree(value); !ok {
				return nil, false
			}
		}
		return own, true
	case []any:
		own := slices.Clone(tree)
		for i, value := range tree {
			if own[i], ok = copyTree(value); !ok {
				return nil, false
			}
		}
		return own, true
	}
	return tree, isPlain(tree) // package exact restores any type
}

func isPlain(value any) bool {
	switch value.(type) {
	case nil, bool, string, float64, json.Number, int, int16, int32, int64, uint64, float32, time.Time:
		return true
	}
	return false
}

// DecodesAlike reports whether the same bytes always give the same value of a type. A program's own decoder may read the clock, or a key.
func DecodesAlike(t reflect.Type) bool {
	alike, isKnown := alikeByType.Load(t)
	if !isKnown {
		alike, _ = alikeByType.LoadOrStore(t, decodesAlike(t, make(map[reflect.Type]bool)))
	}
	return alike.(bool)
}

var alikeByType sync.Map

func decodesAlike(t reflect.Type, seen map[reflect.Type]bool) bool {
	if seen[t] {
		return true
	}
	seen[t] = true
	if typeinfo.DecodesItself(t) {
		return hasKnownDecoder(t)
	}
	switch t.Kind() {
	case reflect.Map:
		return decodesAlike(t.Key(), seen) && decodesAlike(t.Elem(), seen)
	case reflect.Pointer, reflect.Slice, reflect.Array:
		return decodesAlike(t.Elem(), seen)
	case reflect.Struct:
		for f := range t.Fields() {
			if !decodesAlike(f.Type, seen) {
				return false
			}
		}
	}
	return true
}
