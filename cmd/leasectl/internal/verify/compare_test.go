package verify

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestCompare(t *testing.T) {
	type n = json.Number
	const same, differs = "same", "differs"
	noon := time.Date(2024, 5, 1, 12, 0, 0, 0, time.UTC)
	rows, doc, raw := rule{Format: formatRows}, rule{Format: formatDocument}, rule{Format: formatBytes}
	omit := rule{Format: formatRows, OmitEmpty: true}
	for _, c := range []struct {
		rule            rule
		cached, columns string
		rows            [][]any
		want            string
	}{
		{rows, `{"UnitPrice":5,"More":1}`, "unit_price", [][]any{{n("5.00")}}, same},
		{rows, `{"a":{"B":1}}`, "a.b", [][]any{{n("2")}}, differs},
		{rows, `{"a":null}`, "a.b", [][]any{{nil}}, same},
		{rows, `{"a":1}`, "b", [][]any{{n("0")}}, otherShape},
		{rows, `{"a":1}`, "b a", [][]any{{n("0"), n("2")}}, differs},
		{omit, `{}`, "a b", [][]any{{n("0"), ""}}, same},
		{omit, `{}`, "a", [][]any{{n("1")}}, differs},
		{rows, `{"a":1}`, "a", nil, differs},
		{rows, `{"a":1}`, "a", [][]any{{n("1")}, {n("1")}}, otherShape},
		{rows, `{"a":{"String":"","Valid":false}}`, "a", [][]any{{nil}}, same},
		{rows, `{"a":{"String":"x","Valid":true}}`, "a", [][]any{{"y"}}, differs},
		{rows, `{"a":[1,2]}`, "a", [][]any{{"[1, 2]"}}, same},
		{rows, `{"a":null}`, "a", [][]any{{"null"}}, same},
		{rows, `{"a":[1,2]}`, "a", [][]any{{"{1,2}"}}, otherShape},
		{rows, `[1,2]`, "a", [][]any{{n("1")}, {n("2")}}, same},
		{rows, `[2,1]`, "a", [][]any{{n("1")}, {n("2")}}, differs},
		{rows, `[{"a":1}]`, "a", [][]any{{n("1")}, {n("2")}}, differs},
		{rows, `null`, "a", nil, same},
		{rows, `null`, "a", [][]any{{n("1")}}, differs},
		{rows, `9007199254740992`, "a", [][]any{{n("9007199254740993")}}, differs},
		{rows, `0.3333333333333333`, "a", [][]any{{n("0.33333333333333333333")}}, same},
		{rows, `0.1`, "a", [][]any{{float64(float32(0.1))}}, same},
		{rows, `0.1`, "a", [][]any{{0.1000000001}}, differs},
		{rows, `"1.50"`, "a", [][]any{{n("1.5")}}, same},
		{rows, `"1.50"`, "a", [][]any{{"1.5"}}, differs},
		{rows, `"red"`, "a", [][]any{{n("1")}}, otherShape},
		{rows, `""`, "a", [][]any{{nil}}, differs},
		{rows, `true`, "a", [][]any{{n("0")}}, differs},
		{rows, `"AP8="`, "a", [][]any{{"\x00\xff"}}, same},
		{rows, `"2024-05-01T14:00:00+02:00"`, "a", [][]any{{noon}}, same},
		{rows, `"2024-05-01T12:00:00.001Z"`, "a", [][]any{{noon}}, differs},
		{rows, `"2024-05-01T12:00:00.000Z"`, "a", [][]any{{noon.Add(time.Millisecond)}}, differs},
		{rows, `"2024-05-01T12:00:00.000001Z"`, "a", [][]any{{noon.Add(2 * time.Microsecond)}}, differs},
		{rows, `"2024-05-01T14:00:00+0200"`, "a", [][]any{{noon.Add(time.Second - 1)}}, same},
		{rows, `"2024-05-01"`, "a", [][]any{{noon}}, differs},
		{rows, `"{\"a\": 1}"`, "a", [][]any{{jsonText(`{"a": 1}`)}}, same},
		{rows, `"x"`, "a", [][]any{{`"x"`}}, differs},
		{omit, `{}`, "a", [][]any{{jsonText("[]")}}, same},
		{rows, `1 apple`, "a", [][]any{{n("1")}}, unreadable},
		{doc, `{"a":1,"b":[true]}`, "d", [][]any{{`{"b": [true], "a": 1.0}`}}, same},
		{doc, `{"a":1}`, "d", [][]any{{`{"a":1,"b":2}`}}, differs},
		{doc, `{"a":"x"}`, "d", [][]any{{`{"a":[]}`}}, differs},
		{raw, "\xff", "a", [][]any{{"\xff"}}, same},
		{raw, "12", "a", [][]any{{n("13")}}, differs},
		{raw, "12", "a b", [][]any{{"12", "12"}}, otherShape},
		{rule{Version: new(uint16(2))}, "1", "a", [][]any{{n("2")}}, otherVersion},
	} {
		got := same
		if m, err := c.rule.compare(&Value{Data: []byte(c.cached)}, &result{strings.Fields(c.columns), c.rows}); err != nil {
			got = err.(*skip).reason
		} else if m != nil {
			got = differs
		}
		require.Equal(t, c.want, got, "%s and %v", c.cached, c.rows)
	}
}
