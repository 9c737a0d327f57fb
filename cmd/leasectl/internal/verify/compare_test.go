package verify

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/database"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/mapping"
)

func TestCompare(t *testing.T) {
	type n string        // an INT8, or with a point a NUMERIC
	type jsonText string // a JSONB
	cellOf := func(value any) cell {
		switch v := value.(type) {
		case n:
			if strings.Contains(string(v), ".") {
				return newCell(database.Postgres, "NUMERIC", string(v))
			}
			return newCell(database.Postgres, "INT8", string(v))
		case jsonText:
			return newCell(database.Postgres, "JSONB", string(v))
		}
		return newCell(database.Postgres, "TEXT", value)
	}
	const same, differs = "same", "differs"
	noon := time.Date(2024, 5, 1, 12, 0, 0, 0, time.UTC)
	rows, doc, raw := rule{Format: mapping.FormatRows}, rule{Format: mapping.FormatDocument}, rule{Format: mapping.FormatBytes}
	omit := rule{Format: mapping.FormatRows, OmitEmpty: true}
	all, some := rule{Format: mapping.FormatDocument, JSONKeys: "all"}, rule{Format: mapping.FormatRows, JSONKeys: "some"}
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
		{rows, `{"a":[1,2]}`, "a", [][]any{{"{1,2}"}}, same},
		{rows, `{"a":[1,2]}`, "a", [][]any{{"1;2"}}, otherShape},
		{rows, `[1,2]`, "a", [][]any{{n("1")}, {n("2")}}, same},
		{rows, `[2,1]`, "a", [][]any{{n("1")}, {n("2")}}, differs},
		{rows, `[{"a":1}]`, "a", [][]any{{n("1")}, {n("2")}}, differs},
		{rows, `["[draft] a"]`, "a", [][]any{{"[draft] b"}}, differs},
		{rows, `[{"a":[1]}]`, "a", [][]any{{jsonText("[1]")}}, same},
		{rows, `[{"a":[1]}]`, "a", [][]any{{jsonText("[2]")}}, differs},
		{rows, `[{"a":["x"]}]`, "a", [][]any{{"{y}"}}, differs},
		{rows, `[{"a":1},{"a":2}]`, "d", [][]any{{jsonText(`{"a":1}`)}}, differs},
		{rows, `null`, "a", nil, same},
		{rows, `null`, "a", [][]any{{n("1")}}, differs},
		{rows, `9007199254740992`, "a", [][]any{{n("9007199254740993")}}, differs},
		{rows, `0.3333333333333333`, "a", [][]any{{n("0.33333333333333333333")}}, same},
		{rows, `0.1`, "a", [][]any{{float32(0.1)}}, same},
		{rows, `0.1`, "a", [][]any{{0.1000000001}}, otherShape}, // a float32 would hold this
		{rows, `0.1`, "a", [][]any{{0.1000001}}, differs},
		{rows, `1000000`, "a", [][]any{{n("1000000.01")}}, differs},
		{rows, `"1.1"`, "a", [][]any{{"1.10"}}, otherShape},
		{rows, `"7"`, "a", [][]any{{"007"}}, differs},
		{rows, `"a"`, "a", [][]any{{"A"}}, differs},
		{rows, `"a"`, "a", [][]any{{"a "}}, differs},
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
		{rows, `"x"`, "a", [][]any{{`"x"`}}, same}, // MariaDB's JSON is text
		{rows, `"x"`, "a", [][]any{{`"y"`}}, differs},
		{omit, `{}`, "a", [][]any{{jsonText("[]")}}, same},
		{rows, `1 apple`, "a", [][]any{{n("1")}}, unreadable},
		{doc, `{"a":1,"b":[true]}`, "d", [][]any{{`{"b": [true], "a": 1.0}`}}, same},
		{doc, `{"a":1}`, "d", [][]any{{`{"a":1,"b":2}`}}, otherShape},
		{all, `{"a":1}`, "d", [][]any{{`{"a":1,"b":2}`}}, differs},
		{all, `{"a":1}`, "d", [][]any{{`{"a":1,"b":0}`}}, differs},
		{all, `{"A":1}`, "d", [][]any{{`{"a":1}`}}, differs},
		{some, `{"A":1}`, "d", [][]any{{`{"a":1,"b":2}`}}, same},
		{some, `{"A":1}`, "d", [][]any{{`{"a":2,"b":2}`}}, differs},
		{some, `{"A":1}`, "d", [][]any{{`{"b":2}`}}, otherShape},
		{doc, `{"A":0}`, "d", [][]any{{`{"a":1}`}}, differs},
		{doc, `{"a":1,"b":2}`, "d", [][]any{{`{"a":1}`}}, differs},
		{doc, `{"id":9007199254740992}`, "d", [][]any{{`{"id":9007199254740993}`}}, otherShape},
		{rows, `{"d":"x"}`, "d", [][]any{{jsonText(`{"d":"x"}`)}}, same},
		{rows, `{"d":{"a":1}}`, "d", [][]any{{jsonText(`{"a":2}`)}}, differs},
		{rows, `{"d":{"Name":"x","Valid":true}}`, "d", [][]any{{jsonText(`{"name":"x","valid":true}`)}}, same},
		{rows, `{"d":{"Name":"x","Valid":false}}`, "d", [][]any{{jsonText(`{"name":"x","valid":true}`)}}, differs},
		{omit, `{}`, "a", [][]any{{"0"}}, differs},
		{omit, `{}`, "a", [][]any{{jsonText(`{"b":1}`)}}, differs},
		{omit, `{"b":1}`, "a", [][]any{{jsonText(`{"b":1}`)}}, same},
		{raw, `{"a":1}`, "a", [][]any{{`{"a": 1}`}}, otherShape},
		{raw, `{"a":1}`, "a", [][]any{{`{"a": 2}`}}, differs},
		{doc, `{"a":"x"}`, "d", [][]any{{`{"a":[]}`}}, differs},
		{raw, "\xff", "a", [][]any{{"\xff"}}, same},
		{raw, "12", "a", [][]any{{n("13")}}, differs},
		{raw, "12", "a b", [][]any{{"12", "12"}}, otherShape},
		{rule{Version: new(uint16(2))}, "1", "a", [][]any{{n("2")}}, otherVersion},
	} {
		res := &result{columns: strings.Fields(c.columns)}
		for _, row := range c.rows {
			var cells []cell
			for _, value := range row {
				cells = append(cells, cellOf(value))
			}
			res.rows = append(res.rows, cells)
		}
		got := same
		if m, err := c.rule.compare(&Value{Data: []byte(c.cached)}, res); err != nil {
			got = err.(*skip).reason
		} else if m != nil {
			got = differs
		}
		assert.Equal(t, c.want, got, "%s and %v", c.cached, c.rows)
	}
}
