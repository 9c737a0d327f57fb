package verify

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/database"
)

// These are the forms that other drivers, other languages and a program's own types produce. TestVerifyGoTypes in package main has
// those of the Go drivers, on real databases.
func TestEqualInOtherForms(t *testing.T) {
	const pg, my, lite = database.Postgres, database.MySQL, database.SQLite
	const id = "\x10\x26\xba\xba\x6c\xcd\x78\x0c\x95\x64\x5b\x8c\x65\x60\x24\xdb"
	for _, c := range []struct {
		dialect         database.Dialect
		sqlType, cached string
		value, changed  any
	}{
		{pg, "790", `1234.5`, "$1,234.50", "$1,234.51"},
		{pg, "790", `"1.234,50 €"`, "$1,234.50", "$1,234.51"},
		{pg, "1266", `"0000-01-01T12:30:00+02:00"`, "12:30:00+02", "12:30:00+03"},
		{pg, "1266", `"12:30:00+05:30"`, "12:30:00.5+05:30", "12:30:00+05"},
		{pg, "TIME", `"0000-01-01T12:30:00Z"`, "12:30:00", "12:30:01"},
		{pg, "TIME", `45000000000000`, "12:30:00", "12:30:01"},
		{pg, "INTERVAL", `"14 mon 3 day 04:05:06.000000"`, "1 year 2 mons 3 days 04:05:06", "1 year 3 mons 3 days 04:05:06"},
		{pg, "INTERVAL", `"1h30m0s"`, "01:30:00", "01:31:00"},
		{pg, "INET", `"10.0.0.1/32"`, "10.0.0.1", "10.0.0.1/24"},
		{pg, "BIT", `12`, "1100", "1011"},
		{pg, "BIT", `true`, "1", "0"},
		{pg, "BIT", `"oA=="`, "1010", "1011"},
		{pg, "BPCHAR", `"ab"`, "ab   ", "abc  "},
		{pg, "BYTEA", `"\\xff00"`, []byte{255, 0}, []byte{255, 1}},
		{pg, "_INT4", `[7]`, "[0:0]={7}", "[0:0]={8}"},
		{pg, "TSTZRANGE", `"[\"2024-05-01 14:00:00+02\",)"`, `["2024-05-01 12:00:00+00",)`, `["2024-05-01 14:00:00+00",)`},
		{pg, "PATH", `"[(1.0,2)]"`, "[(1,2)]", "((1,2))"},
		{my, "SET", `["b","a"]`, []byte("a,b"), []byte("a")},
		{my, "BIT", `258`, []byte{1, 2}, []byte{1, 3}},
		{my, "BIT", `true`, []byte{1}, []byte{0}},
		{my, "BINARY", `"6ccd780c-baba-1026-9564-5b8c656024db"`, []byte(id), []byte(id[1:] + "x")},
		{my, "BINARY", `[255,0]`, []byte{255, 0}, []byte{255, 1}},
		{my, "VARBINARY", `"10.0.0.255"`, []byte{10, 0, 0, 255}, []byte{10, 0, 0, 254}},
		{lite, "DECIMAL(8,2)", `"1.5"`, 1.5, 1.51},
	} {
		cached, ok := parseJSON([]byte(c.cached))
		require.True(t, ok, c.cached)
		assert.Equal(t, same, keysUnknown.equal(cached, newCell(c.dialect, c.sqlType, c.value)), "%s and %q", c.cached, c.value)
		assert.Equal(t, different, keysUnknown.equal(cached, newCell(c.dialect, c.sqlType, c.changed)), "%s and %q", c.cached, c.changed)
	}
}

func TestUncertainValuesAreNotDifferent(t *testing.T) {
	for cached, c := range map[string]cell{
		`"01ARZ3NDEKTSV4RRFFQ69G5FAV"`: {kind: kindBytes, text: strings.Repeat("\xff", 16)},
		`100`:                          {kind: kindMoney, text: "$1.00"},
		`"100"`:                        {kind: kindMoney, text: "1,00 €"},
		`10`:                           {kind: kindBitString, text: "1010"},
		`1000`:                         {kind: kindInterval, text: "00:00:01"},
		`{"allowed":false}`:            {kind: kindJSON, text: `{}`},
		`{}`:                           {kind: kindJSON, text: `{"allowed":false}`},
		`{"limit":0}`:                  {kind: kindJSON, text: `{"limit":null}`},
		`"P1D"`:                        {kind: kindInterval, text: "1 day"},
		`{"Name":"a"}`:                 {kind: kindText, text: "(a,1)"},
		`1.23457`:                      {kind: kindReal, text: "1.234567"},
		`52.520008`:                    {kind: kindDecimal, text: "52.5200066"},
		`12345678901234567000`:         {kind: kindDecimal, text: "12345678901234567890"},
		`"2024-05-01T12:00:00Z"`:       {kind: kindInteger, text: "20240501"},
		`"2023-12-31T00:00:00Z"`:       {kind: kindWallClock, text: "2024-01-00"},
		`null`:                         {kind: kindWallClock, text: "0000-00-00"},
		`{"Theme":""}`:                 {kind: kindJSON, null: true},
	} {
		value, ok := parseJSON([]byte(cached))
		require.True(t, ok, cached)
		assert.Equal(t, undecided, keysUnknown.equal(value, c), "%s and %s", cached, c)
	}
}

func TestOmittedFields(t *testing.T) {
	for of, texts := range map[kind][2]string{
		kindArray: {"{}", "{0}"}, kindInterval: {"00:00:00", "00:00:01"}, kindWallClock: {"0000-00-00", "2024-05-01"},
		kindJSON: {"false", "true"}, kindDouble: {"0", "0.1"}, kindPadded: {"  ", "0 "}, kindMoney: {"$0.00", "$0.01"},
	} {
		assert.True(t, isOmitted(cell{kind: of, text: texts[0]}), texts[0])
		assert.False(t, isOmitted(cell{kind: of, text: texts[1]}), texts[1])
	}
}
