package cache_test

import (
	"bytes"
	"context"
	"database/sql"
	"encoding/json"
	"testing"
	"time"
	_ "time/tzdata"

	"github.com/jackc/pgx/v5/pgtype"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/client/clienttest"
	"github.com/leasecache/leasecache/internal/reserved"
)

func inBerlin(t *testing.T) time.Time {
	berlin, err := time.LoadLocation("Europe/Berlin")
	require.NoError(t, err)
	return time.Date(2027, 3, 27, 9, 0, 0, 0, berlin)
}

// keepsMeaning checks what a program makes of a value in a miss, in hits and in copies. It returns what the node has.
func keepsMeaning[V any](t *testing.T, value V, meaning func(V) any, options ...cache.Option) client.LeaseResult {
	t.Helper()
	var stored client.LeaseResult
	for _, more := range [][]cache.Option{{cache.Near()}, {cache.Compress(1)}, nil} {
		c := clienttest.Start(t).Client(client.Options{Strict: true})
		values := cache.New(c, "value", constant(value), append(more, options...)...)
		for range 6 {
			require.Equal(t, meaning(value), meaning(get(t, values, 1)))
		}
		require.EqualValues(t, 1, c.Stats().Loads)
		stored = peek(t, c, values.Key(1))
	}
	return stored
}

func whole[V any](value V) any { return value }

func nextDay(t time.Time) any { return t.AddDate(0, 0, 1).Format(time.RFC3339 + " MST") }

// maybe hides its value from all but its methods.
type maybe[T any] struct{ value T }

func (o maybe[T]) MarshalJSON() ([]byte, error)     { return json.Marshal(o.value) }
func (o *maybe[T]) UnmarshalJSON(data []byte) error { return json.Unmarshal(data, &o.value) }

func TestAHitKeepsTheZoneOfATime(t *testing.T) {
	at := inBerlin(t)
	type row struct {
		List     []*time.Time
		ByID     map[int]sql.NullTime
		Column   pgtype.Timestamptz
		Optional maybe[time.Time]
	}
	keepsMeaning(t, at, nextDay)
	keepsMeaning(t, at.In(time.FixedZone("here", -5400)), nextDay)
	keepsMeaning(t, row{[]*time.Time{nil, &at}, map[int]sql.NullTime{7: {Time: at}}, pgtype.Timestamptz{Time: at, Valid: true}, maybe[time.Time]{at}},
		func(r row) any {
			return []any{nextDay(*r.List[1]), nextDay(r.ByID[7].Time), nextDay(r.Column.Time), nextDay(r.Optional.value)}
		})
	keepsMeaning(t, map[time.Time]int{at.Local(): 1}, func(m map[time.Time]int) any { return m[at.Local()] })
	bypasses(t, map[time.Time]int{at: 1}, "changed form", "keys")
}

func TestAHitKeepsNilApartFromEmpty(t *testing.T) {
	type row struct {
		Null, Doc json.RawMessage
		Rights    []string       `json:",omitempty"`
		Limits    map[string]int `json:",omitempty"`
		Picture   []byte         `json:",omitempty"`
	}
	keepsMeaning(t, []row{{Doc: json.RawMessage("null")}, {Rights: []string{}, Limits: map[string]int{}, Picture: []byte{}}}, whole)
	keepsMeaning(t, []byte(nil), whole)
	keepsMeaning(t, []byte{}, whole)
}

func TestAHitKeepsTheTypeInAnInterface(t *testing.T) {
	type point struct{ X any }
	var price pgtype.Numeric
	require.NoError(t, price.Scan("12.50"))
	keepsMeaning(t, map[string]any{
		"id": int64(1e6), "picture": []byte("x"), "uuid": [16]byte{1}, "price": price, "none": (*int)(nil), "at": inBerlin(t).UTC(),
		"nested": []any{float32(0.1), map[string]any{"n": 1}, &point{uint8(2)}},
	}, whole)
	keepsMeaning[any](t, inBerlin(t), func(v any) any { return nextDay(v.(time.Time)) })
}

func TestJSONStaysWhereItKeepsTheMeaning(t *testing.T) {
	type row struct {
		Times  []time.Time
		Doc    json.RawMessage
		Empty  []int
		Any    any
		byName map[string]int
	}
	now := time.Now()
	value := row{[]time.Time{now, now.UTC(), now.In(time.FixedZone("UTC", 0))}, json.RawMessage(`{"a": 1}`), []int{}, []any{1.5, "a"}, map[string]int{}}
	stored := keepsMeaning(t, value, func(r row) any { return len(r.Times) })
	zone, offset := now.Zone()
	looksLikeUTC := offset == 0 && zone != "UTC" // as London does in winter; JSON then loses that the time is local
	require.Equal(t, !looksLikeUTC, json.Valid(stored.Value))
}

func TestAChosenFormatStaysAsItIs(t *testing.T) {
	for _, option := range []cache.Option{cache.NoFingerprint(), cache.Codec(json.Marshal, json.Unmarshal)} {
		c := clienttest.New(t)
		values := cache.New(c, "value", constant(map[string]any{"n": 5, "at": inBerlin(t)}), option)
		for range 2 {
			require.Equal(t, map[string]any{"n": 5.0, "at": "2027-03-27T09:00:00+01:00"}, get(t, values, 1))
		}
		require.Equal(t, map[string]uint64{"changed type": 1}, c.Stats().Warnings)
		require.Zero(t, peek(t, c, values.Key(1)).Flags&reserved.FlagCompressed)
	}
}

// redacted hides its text from JSON.
type redacted string

func (redacted) MarshalJSON() ([]byte, error) { return []byte(`"***"`), nil }

// login hides its token from JSON, and from comparisons.
type login struct{ Token any }

func (login) MarshalJSON() ([]byte, error) { return []byte("{}"), nil }
func (*login) UnmarshalJSON([]byte) error  { return nil }
func (login) Equal(login) bool             { return true }

func TestAnExactValueHasNothingThatJSONHides(t *testing.T) {
	type row struct {
		Password redacted
		Hash     any `json:"-"`
		Login    login
		Since    time.Time
	}
	value := row{"secret", []byte("secret"), login{[]string{"secret"}}, inBerlin(t)}
	stored := keepsMeaning(t, value, func(r row) any { return nextDay(r.Since) }, cache.AllowLoss("Password", "Hash"))
	require.Contains(t, string(stored.Value), "Berlin")
	require.False(t, bytes.Contains(stored.Value, []byte("secret")) || bytes.Contains(stored.Value, []byte("c2VjcmV0")))
}

type newerMessage struct {
	unknownFields []byte
	Name          string
}

func (*newerMessage) ProtoMessage() {}

func TestAMessageWithUnknownFieldsIsNotCached(t *testing.T) {
	bypasses(t, &newerMessage{unknownFields: []byte{0x10, 7}}, "changed form", "unknown fields")
	keepsMeaning(t, &newerMessage{Name: "a"}, whole)
}

func TestTwoReleasesOrderTheirFieldsDifferently(t *testing.T) {
	type before struct{ Starts, Ends time.Time }
	type after struct{ Ends, Starts time.Time }
	server, at := clienttest.Start(t), inBerlin(t)
	get(t, cache.New(server.Client(client.Options{}), "event", constant(before{Starts: at, Ends: at.UTC()})), 1)
	event := get(t, cache.New(server.Client(client.Options{}), "event", func(context.Context, int) (after, error) { panic("it must hit") }), 1)
	require.Equal(t, []any{nextDay(at), nextDay(at.UTC())}, []any{nextDay(event.Starts), nextDay(event.Ends)})
}
