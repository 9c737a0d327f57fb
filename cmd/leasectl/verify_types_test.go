package main

import (
	"context"
	"database/sql"
	"encoding/json"
	"fmt"
	"net"
	"net/netip"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/internal/test/database"
)

// typedColumn is a column with a value, a really different value, and the Go types that programs read it into.
type typedColumn struct {
	sqlType, value, changed string
	into                    []any // a value of each type
}

func column(sqlType, value, changed string, into ...any) typedColumn {
	return typedColumn{sqlType, value, changed, into}
}

// testUUID reads and writes itself as the usual packages for UUIDs do.
type testUUID [16]byte

func (u *testUUID) Scan(src any) error {
	if data, ok := src.([]byte); ok && len(data) == 16 {
		copy(u[:], data)
		return nil
	}
	if src == nil {
		return nil
	}
	var id pgtype.UUID
	err := id.Scan(fmt.Sprintf("%s", src))
	*u = id.Bytes
	return err
}

func (u testUUID) MarshalText() ([]byte, error) {
	return []byte(pgtype.UUID{Bytes: u, Valid: true}.String()), nil
}

// decoded is a column of JSON that a program decodes itself.
type decoded[T any] struct{ value T }

func (d *decoded[T]) Scan(src any) error {
	return json.Unmarshal(fmt.Appendf(nil, "%s", src), &d.value)
}
func (d decoded[T]) MarshalJSON() ([]byte, error) { return json.Marshal(d.value) }

// parsed is a column of text that a program parses itself.
type parsed[T any] struct{ decoded[T] }

func (p *parsed[T]) Scan(src any) error { return p.decoded.Scan(fmt.Sprintf("%q", src)) }

type (
	untagged struct {
		Theme     string
		UnitPrice float64 // stays 0: the key is unit_price
		Missing   int
		Since     time.Time
		Home      struct{ City string }
		Note      string
	}
	tagged struct {
		Theme string            `json:"theme"`
		Price float32           `json:"unit_price"`
		Since time.Time         `json:"since"`
		Home  map[string]string `json:"home"`
		Note  string            `json:"note,omitempty"`
	}
)

const (
	settings        = `'{"theme": "dark", "unit_price": 1.50, "since": "2024-05-01T12:00:00.500+00:00", "home": {"city": "Bonn"}, "note": null}'`
	changedSettings = `'{"theme": "dark", "unit_price": 1.50, "since": "2024-05-01T12:00:00.500+00:00", "home": {"city": "Köln"}, "note": null}'`
	anID, otherID   = "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11", "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a12"
)

// commonColumns work in all databases, through database/sql.
func commonColumns(jsonType string) []typedColumn {
	return []typedColumn{
		column("TEXT", "'größe <1>'", "'Größe <1>'", "", []byte{}, sql.NullString{}, sql.Null[string]{}, new("")),
		column("TEXT", "NULL", "''", sql.NullString{}, new("")),
		column("TEXT", "'x'", "NULL", "", sql.NullString{}),
		column("TEXT", "'"+strings.ToUpper(anID)+"'", "'"+otherID+"'", "", testUUID{}),
		column("TEXT", "'2001:DB8:0::1'", "'2001:DB8::2'", parsed[netip.Addr]{}, parsed[net.IP]{}),
		column("TEXT", "'2024-05-01T12:00:00.50+00:00'", "'2024-05-01T12:00:01.50+00:00'", parsed[time.Time]{}),
		column("CHAR(5)", "'ab'", "'abc'", "", []byte{}),
		column("BIGINT", "9007199254740992", "9007199254740993", int64(0), "", []byte{}, sql.NullInt64{}),
		column("BOOLEAN", "TRUE", "FALSE", false, "", sql.NullBool{}),
		column("DECIMAL(12,2)", "1234.50", "1234.51", 0.0, float32(0), "", []byte{}, sql.NullFloat64{}),
		column("DOUBLE PRECISION", "0.1", "0.1000001", 0.0, float32(0), ""),
		column("FLOAT4", "0.1", "0.11", 0.0, float32(0), ""),
		column("DATE", "'2024-05-01'", "'2024-05-02'", time.Time{}, "", sql.NullTime{}),
		column("TIME", "'12:30:00'", "'12:30:01'", "", []byte{}),
		column(jsonType, settings, changedSettings, "", []byte{}, sql.NullString{}, decoded[untagged]{}, decoded[tagged]{}, decoded[map[string]any]{}, decoded[json.RawMessage]{}),
		column(jsonType, `'"dark"'`, `'"light"'`, "", decoded[string]{}, decoded[json.RawMessage]{}),
		column(jsonType, `'[1, 2]'`, `'[1, 3]'`, decoded[[]int]{}),
		column(jsonType, `'["a"]'`, `'["b"]'`, decoded[[]string]{}),
		column(jsonType, `'[]'`, `'[0]'`, decoded[[]int]{}),
		column(jsonType, `'[{"a": 1}]'`, `'[{"a": 2}]'`, decoded[[]struct{ A int }]{}),
		column(jsonType, `'null'`, `'{"a": 1}'`, decoded[map[string]any]{}),
	}
}

func binaryColumns(sqlType string) []typedColumn {
	literal := func(id string) string { return "X'" + strings.ReplaceAll(id, "-", "") + "'" }
	return []typedColumn{
		column(sqlType, literal(anID), literal(otherID), testUUID{}, []byte{}),
		column("BLOB", "X'FF0041'", "X'FF0042'", "", []byte{}),
		column("BLOB", "X'0A000001'", "X'0A000002'", []byte{}),
	}
}

var postgresColumns = []typedColumn{
	column("jsonb", settings, changedSettings, untagged{}, tagged{}, map[string]any{}, json.RawMessage{}, "", []byte{}),
	column("json", `'"dark"'`, `'"light"'`, "", json.RawMessage{}),
	column("time", "'12:30:00.5'", "'12:30:01.5'", "", time.Time{}, pgtype.Time{}),
	column("timetz", "'12:30:00+02'", "'12:30:00+03'", ""),
	column("interval", "'1 year 2 mons 3 days 04:05:06.5'", "'1 year 2 mons 4 days 04:05:06.5'", time.Duration(0), pgtype.Interval{}),
	column("interval", "'-1 day -00:00:01'", "'-1 day +00:00:01'", time.Duration(0), pgtype.Interval{}),
	column("interval", "NULL", "'1s'", pgtype.Interval{}, new(time.Second)),
	column("date", "'2024-05-01'", "'infinity'", time.Time{}, pgtype.Date{}),
	column("timestamp", "'2024-05-01 12:00:00.000001'", "'2024-05-01 12:00:00.000002'", time.Time{}, pgtype.Timestamp{}),
	column("timestamptz", "'2024-05-01 12:00:00+02'", "'2024-05-01 12:00:00+03'", time.Time{}, pgtype.Timestamptz{}, sql.NullTime{}),
	column("timestamptz", "'infinity'", "'-infinity'", pgtype.Timestamptz{}),
	column("inet", "'10.0.0.1'", "'10.0.0.2'", netip.Addr{}, netip.Prefix{}, net.IP{}, net.IPNet{}),
	column("inet", "'10.0.0.1/24'", "'10.0.0.1/25'", netip.Prefix{}, net.IPNet{}),
	column("inet", "'::ffff:10.0.0.1'", "'::1'", netip.Addr{}, net.IP{}, net.IPNet{}),
	column("inet", "NULL", "'::1'", netip.Addr{}, netip.Prefix{}, net.IP{}),
	column("cidr", "'2001:db8::/32'", "'2001:db8::/33'", netip.Prefix{}, net.IPNet{}),
	column("macaddr", "'08:00:2b:01:02:03'", "'08:00:2b:01:02:04'", "", net.HardwareAddr{}),
	column("macaddr8", "'08:00:2b:01:02:03:04:05'", "'08:00:2b:01:02:03:04:06'", "", net.HardwareAddr{}),
	column("uuid", "'"+anID+"'", "'"+otherID+"'", "", [16]byte{}, []byte{}, pgtype.UUID{}, testUUID{}),
	column("uuid", "NULL", "'"+anID+"'", pgtype.UUID{}, testUUID{}),
	column("numeric", "12345678901234567890.123456789", "12345678901234567890.123456788", "", pgtype.Numeric{}),
	column("numeric", "'NaN'", "1", pgtype.Numeric{}),
	column("money", "1234.5", "-1234.5", ""),
	column("real", "1.234567", "1.234568", float32(0), 0.0, pgtype.Float4{}),
	column("bytea", `'\xff0041'`, `'\xff0042'`, []byte{}),
	column("bit(4)", "B'1010'", "B'1011'", pgtype.Bits{}),
	column("varbit", "B'101'", "B'1010'", pgtype.Bits{}),
	column("mood", "'happy'", "'sad'", "", pgtype.Text{}),
	column("mood[]", "'{happy,sad}'", "'{sad,happy}'", "", textArray{}),
	column("hstore", "'a=>1, b=>NULL'", "'a=>2, b=>NULL'", "", pgtype.Hstore{}),
	column("point", "'(1.5,1e20)'", "'(1.5,2)'", pgtype.Point{}),
	column("xml", "'<a>1</a>'", "'<a>2</a>'", "", []byte{}),
	column("int[]", "'{1,2}'", "'{1,3}'", []int{}, pgtype.Array[int]{}),
	column("int[]", "'{}'", "'{1}'", []int{}),
	column("int[]", "'{{1,2},{3,4}}'", "'{{1,2},{3,5}}'", []int{}, [][]int{}),
	column("text[]", `ARRAY['a,b', 'c"\', NULL, 'NULL', '']`, `ARRAY['a,b', 'c"\', NULL, NULL, '']`, []*string{}, []pgtype.Text{}),
	column("text[]", "'{a}'", "'{b}'", []string{}),
	column("bool[]", "'{t,f}'", "'{t,t}'", []bool{}),
	column("real[]", "'{0.1}'", "'{0.2}'", []float32{}, []float64{}),
	column("bytea[]", `ARRAY['\xff'::bytea]`, `ARRAY['\xfe'::bytea]`, [][]byte{}),
	column("uuid[]", "'{"+anID+"}'", "'{"+otherID+"}'", []string{}, []pgtype.UUID{}),
	column("inet[]", "'{10.0.0.1}'", "'{10.0.0.2}'", []netip.Prefix{}),
	column("timestamptz[]", "'{2024-05-01 12:00+02}'", "'{2024-05-01 12:01+02}'", []time.Time{}),
	column("jsonb[]", `ARRAY['{"a": 1}'::jsonb]`, `ARRAY['{"a": 2}'::jsonb]`, []struct{ A int }{}),
	column("int4range", "'[1,10)'", "'[1,11)'", pgtype.Range[int]{}, pgtype.Range[pgtype.Int4]{}),
	column("int4range", "'empty'", "'(,)'", pgtype.Range[int]{}),
	column("numrange", "'(1.50,)'", "'[1.50,)'", pgtype.Range[float64]{}),
	column("daterange", "'[2024-05-01,2024-06-01)'", "'[2024-05-02,2024-06-01)'", pgtype.Range[pgtype.Date]{}),
	column("tstzrange", "'[2024-05-01 12:00+02,)'", "'[2024-05-01 12:01+02,)'", pgtype.Range[time.Time]{}),
	column("int4multirange", "'{[1,3),[5,7)}'", "'{[1,3),[5,8)}'", pgtype.Multirange[pgtype.Range[int]]{}),
}

// textArray reads an array of a type that the driver does not know.
type textArray []string

func (a *textArray) Scan(src any) error {
	*a = strings.Split(strings.Trim(fmt.Sprintf("%s", src), "{}"), ",")
	return nil
}

var mysqlColumns = append(binaryColumns("BINARY(16)"),
	column("DATETIME", "'0000-00-00 00:00:00'", "'2024-05-01 12:00:00'", time.Time{}, "", sql.NullTime{}),
	column("DATETIME(6)", "'2024-05-01 12:00:00.000001'", "'0000-00-00 00:00:00'", time.Time{}, ""),
	column("DATE", "'0000-00-00'", "'2024-05-01'", time.Time{}),
	column("TIMESTAMP NULL", "'2024-05-01 12:00:00'", "'2024-05-01 12:00:01'", time.Time{}),
	column("TIME(3)", "'-838:00:00.5'", "'838:00:00.5'", ""),
	column("YEAR", "2024", "2025", 0, ""),
	column("BIT(12)", "b'101000000001'", "b'101000000010'", []byte{}),
	column("BIT(1)", "1", "0", []byte{}, ""),
	column("SET('a','b','c')", "'a,b'", "'a,c'", "", []byte{}),
	column("ENUM('a','b')", "'a'", "'b'", ""),
	column("BIGINT UNSIGNED", "18446744073709551615", "18446744073709551614", uint64(0), ""),
	column("INT(5) ZEROFILL", "42", "43", 0, ""),
	column("FLOAT", "1.234567", "1.234568", float32(0), 0.0),
	column("BINARY(4)", "'ab'", "'ac'", "", []byte{}),
)

func TestVerifyGoTypes(t *testing.T) {
	onDatabases(t, func(t *testing.T, w *fencedWorld) {
		switch w.flags[0] {
		case "--sqlite":
			w.verifyColumns("a", w.db, append(append(commonColumns("TEXT"), binaryColumns("BLOB")...),
				column("JSON", settings, changedSettings, "", decoded[untagged]{}),
				column("DATETIME", "'2024-05-01 12:00:00.5'", "'2024-05-01 12:00:01.5'", time.Time{}, "", sql.NullTime{}),
				column("DATETIME", "'2024-05-01 12:00:00 +0200 CEST'", "'2024-05-01 12:00:00 +0100 CET'", time.Time{})))
		case "--mysql":
			w.verifyMySQLColumns()
		default:
			w.exec("CREATE TYPE mood AS ENUM ('happy', 'sad')", "CREATE EXTENSION hstore")
			w.verifyColumns("a", w.db, commonColumns("jsonb"))
			conn, err := pgx.Connect(t.Context(), w.flags[1])
			require.NoError(t, err)
			defer conn.Close(context.Background())
			w.verifyScans("b", postgresColumns, func(query string, into any) error { return conn.QueryRow(t.Context(), query, 1).Scan(into) })

			var asText []typedColumn // database/sql reads every type into a string
			for _, c := range postgresColumns {
				asText = append(asText, column(c.sqlType, c.value, c.changed, sql.NullString{}))
			}
			w.verifyColumns("c", w.db, asText)
		}
	})
	if database.MySQL.Wanted(t) {
		t.Run("mysql", func(t *testing.T) {
			w := emptySQLite(t)
			w.flags = []string{"--mysql", database.MySQL.New(t).DSN("")}
			w.verifyMySQLColumns()
		})
	}
}

// verifyMySQLColumns gives the loader a zone of its own, and parsed times, which verify's DSN does not have.
func (w *fencedWorld) verifyMySQLColumns() {
	db, err := sql.Open("mysql", w.flags[1]+"?parseTime=true&loc=Asia%2FTokyo&sql_mode=%27%27")
	require.NoError(w.t, err)
	defer db.Close()
	w.db = db
	w.verifyColumns("a", db, append(commonColumns("JSON"), mysqlColumns...))
}

func (w *fencedWorld) verifyColumns(name string, db *sql.DB, columns []typedColumn) {
	w.verifyScans(name, columns, func(query string, into any) error {
		if w.flags[0] == "--mysql" {
			query = strings.Replace(query, "$1", "?", 1)
		}
		return db.QueryRow(query, 1).Scan(into)
	})
}

// verifyScans caches each column in each of its Go types, as the field of a row and as a whole value. All values must be the same as
// the database. After a change that bypasses the cache, all must be different.
func (w *fencedWorld) verifyScans(table string, columns []typedColumn, scan func(query string, into any) error) {
	t := w.t
	var definitions, values, changes []string
	for i, c := range columns {
		definitions, values = append(definitions, fmt.Sprintf("c%d %s", i, c.sqlType)), append(values, c.value)
		changes = append(changes, fmt.Sprintf("c%d = %s", i, c.changed))
	}
	w.exec("CREATE TABLE "+table+" (id INT, "+strings.Join(definitions, ", ")+")", "INSERT INTO "+table+" VALUES (1, "+strings.Join(values, ", ")+")")

	c, err := client.New(client.Options{Addr: w.Listen, Namespace: table + "/", RequestTimeout: time.Minute})
	require.NoError(t, err)
	defer c.Close()
	mapping := fmt.Sprintf("namespace = '%s/'\n", table)
	cases := make(map[string]string) // by key
	for i, column := range columns {
		for j, sample := range column.into {
			about := fmt.Sprintf("%s %s into %T", column.sqlType, column.value, sample)
			query := fmt.Sprintf("SELECT c%d AS col FROM %s WHERE id = $1", i, table)
			into := reflect.New(reflect.TypeOf(sample)).Interface()
			if !assert.NoError(t, scan(query, into), about) {
				continue
			}
			for form, value := range map[string]any{"row": struct{ Col any }{into}, "whole": into} {
				kind := fmt.Sprintf("%s-%d-%d", form, i, j)
				// A hit would decode a long number in an `any` as a float64, but only the stored bytes matter here.
				_, err := cache.New(c, kind, func(context.Context, int) (any, error) { return value, nil }, cache.AllowLoss()).Get(t.Context(), 1)
				require.NoError(t, err, about)
				mapping += fmt.Sprintf("[[rule]]\nkey = '%s:{id:int}'\nquery = %q\n", kind, strings.Replace(query, "$1", "{id}", 1))
				if strings.Contains(fmt.Sprintf("%T", sample), "tagged") { // a struct, which has other keys than its JSON
					mapping += "json_keys = 'some'\n"
				}
				cases[table+"/"+kind+":1"] = about
			}
		}
	}
	run := func() (r verifyOutput) {
		_, out, errs := leasectl(t, w.verifyArgs(mapping, "--rate", "100000", "-o", "json")...)
		require.NoError(t, json.Unmarshal([]byte(out), &r), errs)
		for _, s := range r.Reasons {
			t.Errorf("not compared: %s (%s): %s", cases[s.Example.Key], s.Example.Key, s.Detail)
		}
		return r
	}
	before := run()
	for _, d := range before.Differences {
		t.Errorf("a right value is called different: %s (%s): %v", cases[d.Key], d.Key, d.Mismatch)
	}
	assert.EqualValues(t, len(cases), before.Same)
	t.Logf("%d values", len(cases))

	w.exec("UPDATE " + table + " SET " + strings.Join(changes, ", "))
	for _, d := range run().Differences {
		delete(cases, d.Key)
	}
	assert.Empty(t, cases, "these old values were not reported")
}
