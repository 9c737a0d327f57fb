package cache_test

import (
	"bytes"
	"context"
	"database/sql"
	"encoding/json"
	"io"
	"log/slog"
	"math"
	"math/big"
	"net"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgtype"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/internal/test/testnode"
)

type account struct {
	Name    string
	Blocked bool `json:"-"`
	limit   int
}

// bypasses checks that each read returns a value as it is, with one warning for all, and that a strict client fails.
func bypasses[V any](t *testing.T, value V, cause, detail string, options ...cache.Option) {
	t.Helper()
	var log bytes.Buffer
	node := testnode.Start(t)
	c := node.Client(t, func(o *client.Options) { o.Logger = slog.New(slog.NewTextHandler(&log, nil)) })
	values := cache.New(c, "value", constant(value), options...)
	require.Equal(t, value, get(t, values, 1))
	many, err := values.Tenant("a").GetMany(testCtx(t), []int{1})
	require.NoError(t, err)
	require.Equal(t, map[int]V{1: value}, many)
	stats := c.Stats()
	require.Equal(t, map[string]uint64{cause: 2}, stats.Warnings)
	require.Zero(t, stats.Fills+stats.Errors+stats.LoadErrors)
	require.Equal(t, 1, strings.Count(log.String(), "cure="))
	require.Contains(t, log.String(), detail)

	values = cache.New(strict(t, node), "value", constant(value), options...)
	_, err = values.Get(prompt(t), 1)
	require.ErrorIs(t, err, client.ErrStrict)
	_, err = values.GetMany(prompt(t), []int{1})
	require.ErrorContains(t, err, detail)
}

func TestValueThatWouldChange(t *testing.T) {
	type event struct {
		time.Time // its MarshalJSON stands for the whole struct
		Name      string
	}
	bypasses(t, account{Blocked: true}, "lost data", "value.Blocked")
	bypasses(t, []*account{{}, {limit: 7}}, "lost data", "value.limit", cache.AllowLoss("Blocked"))
	bypasses(t, map[string]any{"id": int64(4611686018427387905)}, "lost data", "value.id")
	bypasses(t, map[string]any{"ids": []int64{4611686018427387905}}, "lost data", "value.ids")
	bypasses(t, struct{ Active *bool }{new(false)}, "lost data", "value.Active", cache.Gob())
	bypasses(t, event{Name: "a"}, "lost data", "value.Name")
	bypasses(t, "caf\xe9", "lost data", "value differs")
}

func TestValueThatCannotBeStored(t *testing.T) {
	bypasses(t, math.Inf(1), "unencodable", "+Inf")
	bypasses(t, struct{ Err error }{io.EOF}, "unencodable", "Err")
	bypasses[*product](t, nil, "unencodable", "nil pointer", cache.Gob())
	bypasses(t, strings.Repeat("x", 2<<20), "too large", "2097154 bytes")
}

// hit returns a value as a strict client gets it from the cache.
func hit[V any](t *testing.T, value V, options ...cache.Option) V {
	t.Helper()
	c := strict(t, testnode.Start(t))
	values := cache.New(c, "value", constant(value), options...)
	get(t, values, 1)
	value = get(t, values, 1)
	require.EqualValues(t, 1, c.Stats().Hits)
	return value
}

func TestOtherFormsOfAValueAreNoLoss(t *testing.T) {
	type tree map[string]tree
	type row struct {
		mu       *sync.Mutex
		At       time.Time
		Deleted  sql.NullTime
		ByDay    map[time.Time]int
		Doc, Nil json.RawMessage
		Price    pgtype.Numeric
		Stamp    pgtype.Timestamptz
		Big      *big.Int
		IP       net.IP
		Addr     netip.Addr
		Empty    []int `json:",omitempty"`
		Any      map[string]any
		Tree     tree
		Next     *row
	}
	now := time.Now().In(time.FixedZone("here", 5400))
	hit(t, row{
		mu: new(sync.Mutex), At: time.Now(), Deleted: sql.NullTime{Time: now, Valid: true}, ByDay: map[time.Time]int{now.UTC(): 1},
		Doc: json.RawMessage(`{"a": "<b>"}`), Price: pgtype.Numeric{Int: big.NewInt(100), Valid: true},
		Stamp: pgtype.Timestamptz{Time: now, Valid: true}, Big: big.NewInt(-5), IP: net.IP{10, 0, 0, 1}, Addr: netip.IPv6Loopback(),
		Empty: []int{}, Any: map[string]any{"a": []any{1.5, nil}}, Tree: tree{"a": nil}, Next: new(row),
	})
	hit(t, []float64{math.NaN(), math.Inf(1)}, cache.Gob())
	hit(t, account{Name: "a"})
}

// member decodes itself, and is equal to all that have its id.
type member struct {
	ID      int
	Blocked bool `json:"-"`
	roles   []string
}

func (m member) Equal(other member) bool { return m.ID == other.ID }

func (m *member) UnmarshalJSON(data []byte) error {
	type plain member
	return json.Unmarshal(data, (*plain)(m))
}

type Message struct{ size int }

func (*Message) ProtoMessage() {}

func TestMethodsDoNotHideALoss(t *testing.T) {
	type money struct {
		pgtype.Int8
		Currency string
	}
	type reply struct {
		Message
		owner int
	}
	bypasses(t, member{Blocked: true}, "lost data", "value.Blocked")
	bypasses(t, member{roles: []string{"admin"}}, "lost data", "value.roles")
	bypasses(t, money{Currency: "EUR"}, "lost data", "value.Currency")
	bypasses(t, reply{owner: 1}, "lost data", "value.owner")
	hit(t, member{roles: []string{}})
	hit(t, reply{Message: Message{size: 1}})
}

// opaque has the fields that protoc-gen-go gives a message of edition 2024.
type opaque struct {
	xxx_hidden_Cents      int64
	xxx_hidden_Items      *[]*opaque
	xxx_hidden_Gift       *opaque // lazy
	XXX_lazyUnmarshalInfo *int64  // the cents of a gift that is not decoded yet
}

func (*opaque) ProtoMessage() {}

func (m *opaque) String() string {
	if m.XXX_lazyUnmarshalInfo != nil {
		m.xxx_hidden_Gift = &opaque{xxx_hidden_Cents: *m.XXX_lazyUnmarshalInfo}
	}
	return "opaque"
}

// opaqueCodec stands for protobuf's. It keeps the cents and a gift.
var opaqueCodec = cache.Codec(func(value any) ([]byte, error) {
	m := value.(*opaque)
	fields := [2]*int64{&m.xxx_hidden_Cents, m.XXX_lazyUnmarshalInfo}
	if m.xxx_hidden_Gift != nil {
		fields[1] = &m.xxx_hidden_Gift.xxx_hidden_Cents
	}
	return json.Marshal(fields)
}, func(data []byte, into any) error {
	m := into.(*opaque)
	return json.Unmarshal(data, &[2]any{&m.xxx_hidden_Cents, &m.XXX_lazyUnmarshalInfo})
})

// opaqueWithDefault keeps the old number of a cleared field, as generated code does.
type opaqueWithDefault struct {
	_                struct{} // the state
	xxx_hidden_Cents int64
	xxx_hidden_Count int32 `protobuf:"varint,2,opt,name=count,def=7"`
	XXX_presence     [1]uint32
}

func (*opaqueWithDefault) ProtoMessage() {}

func TestAClearedFieldOfAnOpaqueMessageIsNoLoss(t *testing.T) {
	const countIsSet = 1 << 1
	hit(t, &opaqueWithDefault{xxx_hidden_Count: 5})
	bypasses(t, &opaqueWithDefault{xxx_hidden_Count: 5, XXX_presence: [1]uint32{countIsSet}}, "lost data", "value.xxx_hidden_Count")
	bypasses(t, &opaqueWithDefault{xxx_hidden_Cents: 5}, "lost data", "value.xxx_hidden_Cents")
}

func TestOpaqueMessages(t *testing.T) {
	type reply struct{ Item *opaque }
	item := &opaque{xxx_hidden_Cents: 5}
	bypasses(t, item, "lost data", "value.xxx_hidden_Cents differs after decoding, because an opaque protobuf message needs")
	bypasses(t, reply{item}, "lost data", "value.Item.xxx_hidden_Cents")
	bypasses(t, &opaque{xxx_hidden_Gift: item}, "lost data", "value.xxx_hidden_Gift")
	withLazyField := &opaque{xxx_hidden_Items: &[]*opaque{item}, XXX_lazyUnmarshalInfo: new(int64(5))}
	bypasses(t, withLazyField, "lost data", "value.xxx_hidden_Items")

	hit(t, new(opaque))
	hit(t, item, opaqueCodec)
	hit(t, &opaque{xxx_hidden_Items: new([]*opaque)}, opaqueCodec)
	hit(t, &opaque{xxx_hidden_Gift: item}, opaqueCodec)
	hit(t, &opaque{XXX_lazyUnmarshalInfo: new(int64(5))}, opaqueCodec)
}

// optional has a method Equal that panics for the zero value.
type optional struct{ n *int }

func (o optional) Equal(other optional) bool        { return *o.n == *other.n }
func (o optional) MarshalJSON() ([]byte, error)     { return json.Marshal(o.n) }
func (o *optional) UnmarshalJSON(data []byte) error { return json.Unmarshal(data, &o.n) }

func TestPanicOfEqualDoesNotFailARead(t *testing.T) { hit(t, optional{}) }

type seconds time.Time

func (s seconds) MarshalText() ([]byte, error) {
	return time.Time(s).Truncate(time.Second).MarshalText()
}
func (s *seconds) UnmarshalText(text []byte) error { return (*time.Time)(s).UnmarshalText(text) }

func TestTypeDefinedAsTime(t *testing.T) {
	now := time.Now()
	hit(t, seconds(now.Add(-time.Duration(now.Nanosecond())))) // keeps the monotonic clock
	bypasses(t, seconds(time.Unix(1, 1)), "lost data", "value differs")
}

func TestEntityOfEnt(t *testing.T) {
	type config struct{ driver any }
	type pet struct {
		config
		ID           int
		userPets     *int
		selectValues map[string]any
	}
	hit(t, pet{config: config{driver: "pgx"}, ID: 1, userPets: new(7)})
	bypasses(t, pet{selectValues: map[string]any{"count": 1}}, "lost data", "value.selectValues")
}

func TestSpellingOfANumberIsNoLoss(t *testing.T) {
	c := connect(t, testnode.Start(t))
	get(t, cache.New(c, "value", constant([]any{json.Number("1.50"), json.RawMessage(`{"a": [1e2]}`)})), 1)
	require.EqualValues(t, 1, c.Stats().Fills)
	bypasses(t, []any{json.Number("4611686018427387905")}, "lost data", "value differs")
}

func TestAllowLoss(t *testing.T) {
	for _, option := range []cache.Option{cache.AllowLoss(), cache.AllowLoss("Blocked", "limit")} {
		require.Equal(t, account{Name: "a"}, hit(t, account{"a", true, 7}, option))
	}
}

func TestReadersDoNotShareAnUnencodableValue(t *testing.T) {
	values := cache.New(connect(t, testnode.Start(t)), "value", func(context.Context, int) ([]float64, error) {
		time.Sleep(5 * time.Millisecond)
		return []float64{math.Inf(1), 0}, nil
	})
	var readers sync.WaitGroup
	for range 20 {
		readers.Go(func() {
			many, err := values.GetMany(prompt(t), []int{1, 2})
			require.NoError(t, err)
			for _, value := range [][]float64{many[1], many[2], get(t, values, 1)} {
				require.Equal(t, []float64{math.Inf(1), 0}, value)
				value[1]++
			}
		})
	}
	readers.Wait()
}
