package connector

import (
	"database/sql"
	"database/sql/driver"
	"math"
	"reflect"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client/internal/deps"
	"github.com/leasecache/leasecache/internal/reserved"
)

func TestResultsComeBackExactly(t *testing.T) {
	at := time.Date(-40, 2, 3, 4, 5, 6, 7, time.UTC)
	all := columns{{name: "a", typeName: "NUMERIC", scanType: reflect.TypeFor[float64](), precision: 5, scale: 2, hasPrecision: true}}
	for _, v := range []driver.Value{nil, "", []byte{}, []byte(nil), int64(math.MinInt64), math.Inf(-1), false, at, at.Local(), at.In(time.FixedZone("", 19800)), time.Time{}} {
		data, ok := encode(all, [][]driver.Value{{v}})
		require.True(t, ok, v)
		got := decode(reserved.JoinParts([]byte{0}, 0, data))
		row := make([]driver.Value, 1)
		require.NoError(t, (&Hit{result: got}).Next(row))
		require.Equal(t, []any{all, []driver.Value{v}}, []any{got.columns, row})
		for n := range data {
			require.Nil(t, decode(reserved.JoinParts([]byte{0}, 0, data[:n])))
		}
	}
	_, ok := encode(all, [][]driver.Value{{int32(1)}})
	require.False(t, ok)
}

func TestSchedule_Q23_DifferentArgumentsHaveDifferentKeys(t *testing.T) {
	s, keys := &statement{kind: &kind{Source: deps.Source{Kind: new(deps.Kind)}}}, make(map[string]bool)
	key := func(args ...any) (string, bool) {
		var named []driver.NamedValue
		for _, arg := range args {
			named = append(named, driver.NamedValue{Value: arg})
		}
		return keyOf(s, keyScope{layers: "*pq.conn", session: "session"}, named)
	}
	at := time.Unix(0, 0).UTC()
	for _, args := range [][]any{
		{}, {nil}, {""}, {1}, {"1"}, {1.0}, {true}, {[]byte("1")}, {[]byte{}}, {[]byte(nil)}, {"a", "b"}, {"ab", ""}, {[]string{"a", "b"}}, {[]any{1}}, {[]any{"1"}},
		{new(1)}, {new(2)}, {(*int)(nil)}, {sql.NullInt64{}}, {sql.NullInt64{Valid: true}}, {at}, {at.Add(1)}, {at.In(time.FixedZone("UTC", 1))}, {[16]byte{1}}, {[16]byte{2}},
	} {
		got, ok := key(args...)
		require.True(t, ok && !keys[got], "%#v", args)
		keys[got] = true
	}
	for _, arg := range []any{map[string]any{}, struct{ n int }{1}, []any{func() {}}} {
		_, ok := key(arg)
		require.False(t, ok, "%#v", arg)
	}
}
