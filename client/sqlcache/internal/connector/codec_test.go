package connector

import (
	"database/sql/driver"
	"math"
	"reflect"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/reserved"
)

func TestResultsComeBackExactly(t *testing.T) {
	at := time.Date(-40, 2, 3, 4, 5, 6, 7, time.UTC)
	all := []Column{{"a", "NUMERIC", SQLColumnType{ScanType: reflect.TypeFor[float64](), Precision: 5, Scale: 2, HasPrecision: true}}}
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
