package clone

import (
	"encoding/json"
	"math/big"
	"net/netip"
	"reflect"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgtype"
	"github.com/stretchr/testify/require"
)

type node struct {
	Name     string
	At       *time.Time
	Raw      json.RawMessage
	Children []node
	Next     *node
	ByName   map[string][]int
	Pair     [2]*int
	hidden   int
}

func TestCopySharesNothing(t *testing.T) {
	const text = `{"Name": "a", "At": "2026-01-02T03:04:05+02:00", "Raw": [1], "Children": [{"Children": [], "ByName": {}}],
		"Next": {"Pair": [7, null]}, "ByName": {"x": [1], "y": [2], "z": null}}`
	var original, want node
	require.NoError(t, json.Unmarshal([]byte(text), &original))
	require.NoError(t, json.Unmarshal([]byte(text), &want))
	original.hidden, want.hidden = 1, 1
	own, ok := For[node]()(original)
	require.True(t, ok)
	require.Equal(t, want, own, "nil and empty stay apart")

	*own.At, own.Raw[1], own.Children[0].Name, *own.Next.Pair[0], own.ByName["x"][0] = time.Time{}, '2', "b", 8, 9
	own.Children[0].ByName["new"] = nil
	require.Equal(t, want, original)
}

// indexed shares memory on purpose.
type indexed struct {
	Rows  []int
	First *int
}

func (*indexed) UnmarshalJSON([]byte) error { return nil }

func TestTypesThatMustBeDecoded(t *testing.T) {
	require.Nil(t, For[[]indexed]())
	require.Nil(t, For[[]error]())
	require.Nil(t, For[map[*int]int]())
	require.Nil(t, For[*big.Rat]())
	require.Nil(t, For[struct{ list []int }]())
}

func TestCopiesOfLibraryTypesShareNothingThatCanChange(t *testing.T) {
	type row struct {
		Number   pgtype.Numeric
		Address  netip.Addr
		Document any
	}
	const text = `{"Number": 12.5, "Address": "fe80::1%eth0", "Document": {"list": [1, {"a": null}], "empty": []}}`
	var original, want row
	require.NoError(t, json.Unmarshal([]byte(text), &original))
	require.NoError(t, json.Unmarshal([]byte(text), &want))
	own, ok := For[row]()(original)
	require.True(t, ok)
	require.Equal(t, want, own)

	own.Number.Int.SetInt64(7)
	own.Document.(map[string]any)["list"].([]any)[1].(map[string]any)["a"] = 1
	require.Equal(t, want, original)

	_, ok = For[row]()(row{Document: []any{map[string]any{"a": new(int)}}})
	require.False(t, ok)
}

func TestWhichTypesDecodeAlike(t *testing.T) {
	require.True(t, DecodesAlike(reflect.TypeFor[map[string][]node]()))
	require.True(t, DecodesAlike(reflect.TypeFor[pgtype.Numeric]()))
	require.False(t, DecodesAlike(reflect.TypeFor[[]struct{ Code *sometimes }]()))
	require.False(t, DecodesAlike(reflect.TypeFor[map[sometimes]int]()))
	require.False(t, DecodesAlike(reflect.TypeFor[readsTokens]()))
}

func TestSize(t *testing.T) {
	require.Equal(t, 24+2*16+5, Size([]string{"ab", "cde"}))
	require.Equal(t, 24, Size(time.Now()))
	require.Greater(t, Size(map[int]*[1000]byte{1: {}, 2: {}}), 2000)
}
