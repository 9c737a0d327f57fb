package exact

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"math/rand/v2"
	"reflect"
	"runtime"
	"testing"
	"time"
	_ "time/tzdata"

	"github.com/stretchr/testify/require"
)

type row struct {
	At    *time.Time
	Empty []int `json:",omitempty"`
	Null  json.RawMessage
	Doc   map[string]any
	Rows  map[int][1]*row
}

func sample(t testing.TB) row {
	berlin, err := loadLocation("Europe/Berlin")
	require.NoError(t, err)
	at := time.Date(2027, 3, 27, 9, 0, 0, 0, berlin)
	return row{At: &at, Empty: []int{}, Doc: map[string]any{"b": []any{int64(7)}, "a": at.In(time.FixedZone("x", -60))}, Rows: map[int][1]*row{3: {{}}}}
}

func decoded[V any](t testing.TB, value V) *V {
	text, err := json.Marshal(value)
	require.NoError(t, err)
	again := new(V)
	require.NoError(t, json.Unmarshal(text, again))
	return again
}

func repairsOf[V any](t testing.TB, value V) []byte {
	repairs, err := Diff(&value, decoded(t, value), nil)
	require.NoError(t, err)
	return repairs
}

func TestTheStoredFormat(t *testing.T) {
	const stored = "01024174040d4575726f70652f4265726c696e0103446f6301016106a71eac657be5fd091b22323032372d30332d32375430373a35393a30302d30303a3031" +
		"22050178c4ffffff0f010162010006b606184ea9652e5a01370000000105456d7074790301044e756c6c020104526f7773010133010001044e756c6c0200000000"
	require.Equal(t, stored, hex.EncodeToString(repairsOf(t, sample(t))))
	repairs, err := hex.DecodeString(stored)
	require.NoError(t, err)
	value := decoded(t, sample(t))
	require.NoError(t, Repair(value, repairs))
	require.Equal(t, sample(t), *value)
}

func randomDocument(r *rand.Rand, at time.Time, depth int) any {
	switch n := r.IntN(12); {
	case n == 0 && depth > 0:
		return []any{randomDocument(r, at, depth-1), randomDocument(r, at, depth-1)}
	case n < 3 && depth > 0:
		return map[string]any{"": randomDocument(r, at, depth-1), "é": randomDocument(r, at, depth-1)}
	case n < 5 && depth > 0:
		return []row{{Doc: map[string]any{"a": randomDocument(r, at, depth-1)}}}
	}
	leaves := []any{nil, r.Int32(), r.Float64(), uint8(7), "text", at, &at, at.UTC(), []byte{}, []byte(nil), []any(nil), []string{}, map[string]any{}}
	return leaves[r.IntN(len(leaves))]
}

func TestRepairsGiveRandomValuesBack(t *testing.T) {
	r, at := rand.New(rand.NewPCG(1, 2)), *sample(t).At
	for range 2000 {
		value := randomDocument(r, at, 4)
		again := decoded(t, value)
		if repairs := repairsOf(t, value); len(repairs) > 0 {
			require.NoError(t, Repair(again, repairs))
		}
		require.Equal(t, value, *again)
	}
}

func TestATypeIsKnownAfterItsFirstLoad(t *testing.T) {
	type point struct{ X int }
	var value any = point{1}
	repairs := repairsOf(t, value)
	types.Delete(idOf(reflect.TypeOf(value)))
	ids.Delete(reflect.TypeOf(value))
	require.ErrorContains(t, Repair(decoded(t, value), repairs), "has not loaded yet")
	repairsOf(t, value)
	require.NoError(t, Repair(decoded(t, value), repairs))
}

func TestDamagedRepairsAreBounded(t *testing.T) {
	type loop struct{ Next *loop }
	cycle := new(loop)
	cycle.Next = cycle
	require.ErrorIs(t, Repair(cycle, bytes.Repeat(appendText([]byte{enter}, "Next"), 1<<17)), errDamaged)

	nested := appendText(binary.BigEndian.AppendUint64([]byte{setType}, idOf(reflect.TypeFor[[]any]())), "[0]")
	repairs := bytes.Repeat(append(nested, enter, 0), 1<<12)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	require.Error(t, Repair(new(any), repairs))
	runtime.ReadMemStats(&after)
	require.Less(t, int(after.TotalAlloc-before.TotalAlloc), 100*len(repairs))

	for _, name := range []string{"../../etc/passwd", "Europe//Berlin", "Nowhere"} {
		require.Error(t, Repair(new(time.Time), appendText([]byte{setZone}, name)), name)
	}
}

// FuzzRepair applies any bytes to a value. They may fail, but must not panic.
func FuzzRepair(f *testing.F) {
	valid := repairsOf(f, sample(f))
	r := rand.New(rand.NewPCG(3, 4))
	for n := range valid {
		changed := bytes.Clone(valid)
		changed[n] = byte(r.IntN(10))
		f.Add(changed)
		f.Add(valid[:n])
	}
	f.Fuzz(func(t *testing.T, repairs []byte) {
		value := decoded(t, sample(t))
		if Repair(value, repairs) == nil {
			require.True(t, value.At.Equal(*sample(t).At), "a repair changes no instant")
		}
	})
}
