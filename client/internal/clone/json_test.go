package clone

import (
	"bytes"
	"database/sql"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"math/big"
	"math/rand/v2"
	"net"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"
	_ "time/tzdata"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client/internal/compare"
	"github.com/leasecache/leasecache/client/internal/exact"
	"github.com/leasecache/leasecache/client/internal/typeinfo"
)

// code loses its capitals, and cannot decode one text.
type code string

func (c code) MarshalText() ([]byte, error) { return []byte(strings.ToLower(string(c))), nil }

func (c *code) UnmarshalText(text []byte) error {
	if *c = code(text); *c == "é" {
		return errors.New("no code")
	}
	return nil
}

// sometimes has its methods only where JSON has its address.
type sometimes int

func (s *sometimes) MarshalText() ([]byte, error) { return fmt.Append(nil, int(*s)), nil }

func (s *sometimes) UnmarshalText(text []byte) error {
	_, err := fmt.Sscan(string(text), (*int)(s))
	return err
}

// The next types have the methods in each combination in which JSON may prefer one of them. Only one of their methods keeps a number.
type (
	marshals     int8
	appends      int8
	appendsWrong struct{ marshals }
	appendsRight struct{ appends }
	marshalsOwn  struct {
		appends
		IsGuest bool
	}
	appendsByPointer struct{ marshals }
	writesTokens     struct{ marshals }
	readsTokens      struct{ marshals }
	hasBinary        struct{ marshals }
)

func (n marshals) MarshalText() ([]byte, error)       { return fmt.Append(nil, int(n)), nil }
func (n *marshals) UnmarshalText(text []byte) error   { return json.Unmarshal(text, (*int8)(n)) }
func (n appends) AppendText(b []byte) ([]byte, error) { return fmt.Append(b, int(n)), nil }
func (n *appends) UnmarshalText(text []byte) error    { return json.Unmarshal(text, (*int8)(n)) }

func (appendsWrong) AppendText(b []byte) ([]byte, error)      { return append(b, '0'), nil }
func (*appendsByPointer) AppendText(b []byte) ([]byte, error) { return append(b, '0'), nil }
func (appendsRight) MarshalText() ([]byte, error)             { return []byte("0"), nil }
func (writesTokens) MarshalJSONTo(e *jsontext.Encoder) error {
	return e.WriteToken(jsontext.String("0"))
}
func (*readsTokens) UnmarshalJSONFrom(d *jsontext.Decoder) error { return d.SkipValue() }
func (hasBinary) MarshalBinary() ([]byte, error)                 { return []byte("0"), nil }
func (hasBinary) AppendBinary(b []byte) ([]byte, error)          { return append(b, '0'), nil }
func (hasBinary) String() string                                 { return "0" }

func (m marshalsOwn) MarshalText() ([]byte, error) {
	return m.appends.AppendText([]byte(map[bool]string{true: "guest"}[m.IsGuest]))
}

func (m *marshalsOwn) UnmarshalText(text []byte) error {
	text, m.IsGuest = bytes.CutPrefix(text, []byte("guest"))
	return m.appends.UnmarshalText(text)
}

type small int

func (s small) IsZero() bool { return s < 2 }

type (
	Base  struct{ ID, A int }
	inner struct{ Name string }

	embedding struct {
		Base
		inner
		sync.Mutex
	}
	shadowing struct {
		Base
		ID int
	}
	optional struct{ *Base }
	private  struct {
		Name string
		note *string
	}
	tree struct {
		Children []*tree `json:",omitempty"`
		Parent   *tree   `json:"-"`
	}
)

var leaves = []any{
	false, 0, int8(0), uint64(0), float32(0), 0.0, "", []byte{}, [2]byte{}, time.Time{}, time.Second, json.Number(""),
	json.RawMessage{}, net.IP{}, big.Int{}, sql.NullString{}, sql.NullTime{}, code(""), sometimes(0), small(0),
	new(embedding), shadowing{}, optional{}, private{note: nil}, tree{}, []any{}, []error{},
	marshals(0), appends(0), appendsWrong{}, appendsRight{}, marshalsOwn{}, appendsByPointer{}, writesTokens{}, readsTokens{}, hasBinary{},
}

func pick[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }

func randomType(r *rand.Rand, depth int) reflect.Type {
	if depth == 0 {
		return reflect.TypeOf(pick(r, leaves...))
	}
	switch elem := randomType(r, r.IntN(depth)); r.IntN(7) {
	case 0:
		return reflect.PointerTo(elem)
	case 1:
		return reflect.SliceOf(elem)
	case 2:
		return reflect.ArrayOf(r.IntN(3), elem)
	case 3:
		return reflect.MapOf(reflect.TypeOf(pick[any](r, "", "", 0, code(""), time.Time{})), elem)
	}
	var fields []reflect.StructField
	for _, name := range []string{"A", "Ab", "AB"}[:1+r.IntN(3)] {
		tag := pick(r, "", "", "", "-", "-,", "a", "A", "a_b", "a b", "'", ",omitempty", ",omitzero", "x,omitempty,omitzero", ",string")
		fields = append(fields, reflect.StructField{Name: name, Type: randomType(r, r.IntN(depth)), Tag: reflect.StructTag(`json:"` + tag + `"`)})
	}
	return reflect.StructOf(fields)
}

func randomTime(r *rand.Rand) time.Time {
	berlin, _ := time.LoadLocation("Europe/Berlin")
	zone := pick(r, time.UTC, time.UTC, time.Local, berlin, time.FixedZone("", 3600), time.FixedZone("", 0), time.FixedZone("x", 61))
	return pick(r, time.Now(), time.Time{}.In(zone), time.Unix(r.Int64N(4e9), r.Int64N(1e9)).In(zone))
}

// randomize leaves a quarter of the places zero.
func randomize(r *rand.Rand, v reflect.Value, depth int) {
	v, t := typeinfo.Exposed(v), v.Type()
	switch kind := t.Kind(); {
	case r.IntN(4) == 0, depth == 0, t == reflect.TypeFor[sync.Mutex](), t == reflect.TypeFor[big.Int]():
	case t == timeType:
		v.Set(reflect.ValueOf(randomTime(r)))
	case kind == reflect.Bool:
		v.SetBool(true)
	case v.CanInt():
		v.SetInt(pick(r, 1, r.Int64()))
	case v.CanUint():
		v.SetUint(r.Uint64())
	case v.CanFloat():
		v.SetFloat(r.NormFloat64() * pick(r, 0, 1, 1e30, 1e-30))
	case kind == reflect.String:
		v.SetString(pick(r, "a", "1", "B", "é", "<\u2028\x00\ufffd", "\xff"))
	case kind == reflect.Interface && t.NumMethod() == 0:
		held := reflect.New(reflect.TypeOf(pick[any](r, true, 0, 0.0, "", []any{}, map[string]any{}, Base{}))).Elem()
		randomize(r, held, depth-1)
		v.Set(held)
	case kind == reflect.Pointer:
		v.Set(reflect.New(t.Elem()))
		randomize(r, v.Elem(), depth-1)
	case kind == reflect.Map:
		v.Set(reflect.MakeMap(t))
		for range r.IntN(3) {
			key, elem := reflect.New(t.Key()).Elem(), reflect.New(t.Elem()).Elem()
			randomize(r, key, depth)
			randomize(r, elem, depth-1)
			v.SetMapIndex(key, elem)
		}
	case kind == reflect.Slice:
		v.Set(reflect.MakeSlice(t, r.IntN(3), 3))
		fallthrough
	case kind == reflect.Array:
		for i := range v.Len() {
			randomize(r, v.Index(i), depth-1)
		}
	case kind == reflect.Struct:
		for i := range v.NumField() {
			randomize(r, v.Field(i), depth-1)
		}
	}
}

// The shortcut must never differ from decoding, comparing and repairing.
func TestThroughJSONEqualsDecoding(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	copied, all := 0, 0
	for range 4000 {
		typ := randomType(r, r.IntN(4))
		p := jsonPlans{}.of(typ)
		for range 10 {
			value, decoded := reflect.New(typ), reflect.New(typ)
			randomize(r, value.Elem(), 6)
			text, err := json.Marshal(value.Elem().Interface())
			if err != nil {
				continue
			}
			all++
			own := typeinfo.Addressable(value.Elem())
			if !p.detach(own) {
				continue
			}
			copied++
			require.NoError(t, json.Unmarshal(text, decoded.Interface()), "%v: %s", typ, text)
			require.True(t, reflect.DeepEqual(decoded.Elem().Interface(), own.Interface()), "%v: %s is not %#v", typ, text, own)
			require.Equal(t, strings.Count(fmt.Sprint(decoded.Elem()), "-0"), strings.Count(fmt.Sprint(own), "-0"), "%v: %s", typ, text)
			lost, retyped := compare.Values(value.Interface(), decoded.Interface(), nil)
			repairs, err := exact.Diff(value.Interface(), decoded.Interface(), nil)
			require.NoError(t, errors.Join(lost, retyped, err), "%v: %s", typ, text)
			require.Empty(t, repairs, "%v: %s", typ, text)
		}
	}
	require.InDelta(t, 0.5, float64(copied)/float64(all), 0.3, "both outcomes are common")
}

func TestThroughJSONCopiesUsualRows(t *testing.T) {
	type row struct {
		Base
		Code    code           `json:"code,omitempty"`
		At      time.Time      `json:"at,omitzero"`
		Paid    *time.Time     `json:"paid-at,omitempty"`
		Phone   sql.NullString `json:"phone_1"`
		Labels  []string
		Doc     map[string]any
		Balance *big.Int
		Cache   []int `json:"-"`
	}
	now := time.Now()
	value := []row{{Code: "a", At: now, Paid: &now, Labels: []string{"new"}, Doc: map[string]any{"sizes": []any{1.5}}}}
	own := ThroughJSON(&value)
	require.NotNil(t, own)
	(*own)[0].Labels[0], (*own)[0].Doc["sizes"].([]any)[0], *(*own)[0].Paid = "old", 2.5, time.Time{}
	require.Equal(t, []row{{Code: "a", At: now, Paid: &now, Labels: []string{"new"}, Doc: map[string]any{"sizes": []any{1.5}}}}, value)
	require.Contains(t, now.String(), "m=", "the loader's time has kept its monotonic clock")

	value[0].Cache = []int{1}
	require.Nil(t, ThroughJSON(&value))
}
