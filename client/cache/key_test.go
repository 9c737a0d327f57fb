package cache_test

import (
	"context"
	"fmt"
	"math/big"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/internal/test/testnode"
	"github.com/leasecache/leasecache/protocol"
)

type (
	uuid  [16]byte
	plain [4]byte
	color int // its String tells only two values apart
	place struct {
		Country string
		Number  int
	}
	order struct {
		_      int
		Place  place
		id     uuid
		parts  [2]string
		urgent bool
	}
	point   struct{ where *int } // has only a String method
	unnamed struct{ where *int }
	chain   struct{ Next *chain }
	filter  struct {
		Name  *string
		Since *time.Time
		Inner *unnamed
	}
)

func (u uuid) MarshalText() ([]byte, error) {
	return fmt.Appendf(nil, "%x-%x-%x-%x-%x", u[:4], u[4:6], u[6:8], u[8:10], u[10:]), nil
}

func (c color) String() string {
	if c == 0 {
		return "black"
	}
	return "coloured"
}

func (p point) String() string { return fmt.Sprint("at ", *p.where) }

// keyOf returns the key of an id of a product.
func keyOf[K comparable](id K) string { return cache.New[K, int](nil, "product", nil).Key(id) }

func TestKeys(t *testing.T) {
	one := 1
	for want, got := range map[string]string{
		"product:7":                        keyOf(7),
		"product:-7":                       keyOf(int8(-7)),
		"product:8":                        keyOf(uint64(8)),
		"product:1":                        keyOf(color(1)),
		"product:true":                     keyOf(true),
		"product:pencil":                   keyOf("pencil"),
		"product:a,b:ä@c":                  keyOf("a,b:ä@c"),
		"product:50%25%20off%0D%0Aget%20x": keyOf("50% off\r\nget x"),
		"product:01020304":                 keyOf(plain{1, 2, 3, 4}),
		"product:01000000-0000-0000-0000-000000000002": keyOf(uuid{0: 1, 15: 2}),
		"product:CH,8000": keyOf(place{"CH", 8000}),
		"product:C%2CH,1,02000000000000000000000000000000,a,,true": keyOf(order{Place: place{"C,H", 1}, id: uuid{2}, parts: [2]string{"a"}, urgent: true}),
		"product:2026-01-02T03:04:05Z":                             keyOf(time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)),
		"product:12345678901234567890123":                          keyOf(bigNumber("12345678901234567890123")),
		"product:%n,%n,%n":                                         keyOf(filter{}),
		"product:,%n,%n%n":                                         keyOf(filter{Name: new(""), Inner: &unnamed{}}),
		"product:%25n,%n,1":                                        keyOf(filter{Name: new("%n"), Inner: &unnamed{&one}}),
		"product:<nil>":                                            keyOf[*big.Int](nil),
		"product:at%201":                                           keyOf(point{&one}),
		"product:":                                                 keyOf(struct{}{}),
		"a%3Ab%40c:7":                                              cache.New[int, int](nil, "a:b@c", nil).Key(7),
		"product@a%3Ab:7":                                          cache.New[int, int](nil, "product", nil).Tenant("a:b").Key(7),
	} {
		require.Equal(t, want, got)
		require.True(t, protocol.PlainKey([]byte(got)), got)
	}
}

func bigNumber(text string) *big.Int {
	n, _ := new(big.Int).SetString(text, 10)
	return n
}

func TestIDsWithoutAKey(t *testing.T) {
	for name, key := range map[string]string{
		"float":     keyOf(1.5),
		"interface": keyOf[any](1),
		"pointer":   keyOf(new(int)),
		"inside":    keyOf(chain{}),
	} {
		require.Empty(t, key, name)
	}
	_, err := cache.New[chain, int](nil, "product", nil).Get(testCtx(t), chain{})
	require.ErrorIs(t, err, client.ErrInvalid)
	require.ErrorContains(t, err, "Next: *cache_test.chain has no method MarshalText")
}

// Two ids never have the same key, whatever their kinds and tenants are.
func TestDifferentIDsHaveDifferentKeys(t *testing.T) {
	texts := []string{"a", "b", "a,b", "a:b", "a@b", "a%2Cb", "%", "%25", "%h", " ", "", ",", "a ", "A"}
	long := strings.Repeat("long", 100)
	texts = append(texts, long, long+"a", long+":"+long)
	seen := make(map[string]string)
	check := func(key, what string) {
		t.Helper()
		if key == "" {
			return
		}
		require.Empty(t, seen[key], "%s has the same key as %s", what, seen[key])
		require.LessOrEqual(t, len(key), protocol.MaxKey-protocol.MaxTag/2, "a namespace has room")
		require.True(t, protocol.PlainKey([]byte(key)), key)
		seen[key] = what
	}
	for _, kind := range texts {
		products := cache.New[string, int](nil, kind, nil)
		pairs := cache.New[[2]string, int](nil, kind+"2", nil)
		for _, id := range texts {
			check(products.Key(id), fmt.Sprintf("kind %q id %q", kind, id))
			for _, second := range texts {
				check(products.Tenant(second).Key(id), fmt.Sprintf("kind %q tenant %q id %q", kind, second, id))
				check(pairs.Key([2]string{id, second}), fmt.Sprintf("kind %q ids %q %q", kind+"2", id, second))
			}
		}
	}
	for n := range 300 {
		check(keyOf(strings.Repeat("x", n)), fmt.Sprintf("%d bytes", n))
	}
	require.Greater(t, len(seen), 5000)
	// A hash is not the key of a text that looks like it.
	hashed := cache.New[string, int](nil, "product", nil).Key(long)
	require.NotEqual(t, hashed, keyOf(strings.TrimPrefix(hashed, "product:")))
}

// The longest names fit, also behind the longest namespace.
func TestLongNames(t *testing.T) {
	c, err := client.New(client.Options{Addr: testnode.Start(t).Addr, Namespace: strings.Repeat("n", 32)})
	require.NoError(t, err)
	defer c.Close()
	loads := 0
	long := strings.Repeat("long", 100)
	values := cache.New(c, strings.Repeat("k", 64), func(context.Context, string) (int, error) { loads++; return loads, nil }).
		Tenant(long).Tagged(func(id string, _ int) []string { return []string{id} })
	read := func(want int) {
		t.Helper()
		for range 2 {
			got, err := values.Get(testCtx(t), long)
			require.NoError(t, err)
			require.Equal(t, want, got)
		}
	}
	read(1)
	require.NoError(t, values.InvalidateTag(testCtx(t), long))
	read(2)
	require.NoError(t, values.Invalidate(testCtx(t), long))
	read(3)
}

// An id without a key does not reach the cache by package client either.
func TestEmptyKey(t *testing.T) {
	c := connect(t, testnode.Start(t))
	names := cache.New(c, "name", func(context.Context, string) (int, error) { return 1, nil }).Tenant("")
	_, err := names.Get(testCtx(t), "a")
	require.ErrorIs(t, err, client.ErrInvalid)
	err = c.Update(testCtx(t), []string{"name:a", names.Key("a")}, func(context.Context, client.Intents) error {
		t.Error("must not write")
		return nil
	})
	require.ErrorIs(t, err, client.ErrInvalid)
	require.ErrorIs(t, c.Invalidate(testCtx(t), names.Key("a")), client.ErrInvalid)
}

// cachesID reads an id through a batch loader that makes it anew, as one does that scans it.
func cachesID[K comparable](t *testing.T, id func() K) {
	t.Helper()
	loads := 0
	values := cache.NewBatch(strict(t, testnode.Start(t)), "value", func(context.Context, []K) (map[K]int, error) {
		loads++
		return map[K]int{id(): loads}, nil
	})
	require.Equal(t, []int{1, 1}, []int{get(t, values, id()), get(t, values, id())})
	require.NoError(t, values.Update(testCtx(t), id(), func(context.Context, client.Intents) error { return nil }))
	require.Equal(t, 2, get(t, values, id()))
}

func TestOrdinaryIDs(t *testing.T) {
	cachesID(t, func() string { return "" })
	cachesID(t, func() filter { return filter{} })
	cachesID(t, func() filter { return filter{Name: new("a"), Since: new(time.Unix(1, 0).UTC())} })
}

func TestIDThatChangesDuringItsLoad(t *testing.T) {
	c := connect(t, testnode.Start(t))
	values := cache.New(c, "value", func(_ context.Context, id unnamed) (int, error) { *id.where++; return *id.where, nil })
	_, err := values.Get(testCtx(t), unnamed{new(1)})
	require.ErrorIs(t, err, client.ErrInvalid)
	require.Zero(t, c.Stats().Fills)
}
