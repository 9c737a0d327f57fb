package connector

import (
	"crypto/sha256"
	"database/sql"
	"database/sql/driver"
	"fmt"
	"math/big"
	"net/netip"
	"testing"
	"time"
	"uuid"

	"github.com/jackc/pgx/v5/pgtype"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client/internal/deps"
)

func keyOfArgs(args ...any) (string, error) {
	var named []driver.NamedValue
	for _, arg := range args {
		named = append(named, driver.NamedValue{Value: arg})
	}
	s := &statement{kind: &kind{Source: deps.Source{Kind: new(deps.Kind)}}}
	return keyOf(s, keyScope{frontEnd: "*pq.conn", state: "session"}, named)
}

func TestSchedule_Q23_DifferentArgumentsHaveDifferentKeys(t *testing.T) {
	at, ip := time.Unix(0, 0).UTC(), netip.MustParseAddr("192.0.2.7")
	keys := make(map[string]bool)
	for _, args := range [][]any{
		{}, {nil}, {""}, {1}, {"1"}, {1.0}, {true}, {[]byte("1")}, {[]byte{}}, {[]byte(nil)},
		{"a", "b"}, {"ab", ""}, {[]string{"a", "b"}}, {[]any{1}}, {[]any{"1"}}, {new(1)}, {new(2)}, {(*int)(nil)},
		{sql.NullInt64{}}, {sql.NullInt64{Valid: true}}, {[]sql.NullInt64{{Int64: 1}}}, {[]sql.NullInt64{{Int64: 2}}},
		{at}, {at.Add(1)}, {at.In(time.FixedZone("UTC", 1))}, {[16]byte{1}}, {[16]byte{2}},
		{ip}, {ip.Next()}, {netip.AddrFrom16(ip.As16())}, {netip.Addr{}}, {[]netip.Addr{ip}},
		{netip.PrefixFrom(ip, 24)}, {netip.PrefixFrom(ip, 25)}, {netip.AddrPortFrom(ip, 1)}, {netip.AddrPortFrom(ip, 2)},
		{stringer(1)}, {stringer(2)}, {(*stringer)(nil)}, // their String is the same
		{amount{pgtype.Numeric{Int: big.NewInt(125), Exp: -1, Valid: true}}}, // its Int64Value fails
		{amount{pgtype.Numeric{Int: big.NewInt(126), Exp: -1, Valid: true}}},
	} {
		key, err := keyOfArgs(args...)
		require.NoError(t, err)
		require.False(t, keys[key], "%#v", args)
		keys[key] = true
	}
}

// release stands for the code of a program's methods, which a deploy changes.
var release int64

type (
	stringer      int
	textValuer    int
	marshaler     int
	textMarshaler int // with a pointer receiver
	nilValuer     []int
	twoValuers    struct{}
	amount        struct{ pgtype.Numeric }
	panicking     int
	ownArray      string
)

func (stringer) String() string { return fmt.Sprint(release) }
func (textValuer) TextValue() (pgtype.Text, error) {
	return pgtype.Text{String: fmt.Sprint(release), Valid: true}, nil
}
func (marshaler) MarshalJSON() ([]byte, error)      { return fmt.Append(nil, release), nil }
func (*textMarshaler) MarshalText() ([]byte, error) { return fmt.Append(nil, release), nil }
func (nilValuer) Value() (driver.Value, error)      { return release, nil }
func (twoValuers) Value() (driver.Value, error)     { return "same", nil }
func (twoValuers) Int64Value() (pgtype.Int8, error) {
	return pgtype.Int8{Int64: release, Valid: true}, nil
}
func (p panicking) String() string { return []string{"known"}[p] }
func (ownArray) Index(int) any     { return release }

func TestSchedule_Q23_AKeyContainsWhatTheDriverMaySend(t *testing.T) {
	for _, arg := range []any{
		stringer(1), new(stringer(1)), []stringer{1}, []any{stringer(1)}, textValuer(1), [][]textValuer{{1}},
		marshaler(1), []any{1, marshaler(1)}, []textMarshaler{1}, nilValuer(nil), twoValuers{}, &twoValuers{},
	} {
		before, err := keyOfArgs(arg)
		require.NoError(t, err)
		again, _ := keyOfArgs(arg)
		require.Equal(t, before, again, "%T", arg)
		release++
		after, _ := keyOfArgs(arg)
		require.NotEqual(t, before, after, "%T", arg)
	}
}

func TestArgumentsWithoutAKey(t *testing.T) {
	for _, arg := range []any{map[string]any{}, struct{ n int }{1}, []any{func() {}}, pgtype.Range[int]{}, ownArray("")} {
		_, err := keyOfArgs(arg)
		require.ErrorIs(t, err, errUnsupported, "%#v", arg)
	}
	_, err := keyOfArgs(1, []panicking{0, 7})
	require.EqualError(t, err, "argument 2, of type []connector.panicking, has a method that panics")
}

// The values that 0.17.0 has stored for such arguments must stay hits.
func TestOrdinaryArgumentsKeepTheirKeys(t *testing.T) {
	type id int64
	at := time.Unix(1, 0).UTC()
	var w writer
	for _, arg := range []any{
		nil, 1, "a", id(2), []id{3}, []any{4, nil}, []byte("b"), at, &at, time.Second, uuid.UUID{5}, (*int)(nil),
		sql.NullString{Valid: true}, (*sql.NullString)(nil), pgtype.Int8{Valid: true}, []pgtype.UUID{{Valid: true}},
	} {
		require.NoError(t, w.checkedArgument(arg))
	}
	require.Equal(t, "2b24f02aff3ceee6f887a1c9b03274c2b0fa707cc50846eff3ebe8937dc9b7e6", fmt.Sprintf("%x", sha256.Sum256(w.bytes)))
}
