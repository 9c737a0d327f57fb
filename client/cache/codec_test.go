package cache_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/internal/test/testnode"
)

// message is like a message of protobuf: only its pointer has the methods.
type message struct{ text string }

func (m *message) marshal() ([]byte, error)    { return []byte(m.text), nil }
func (m *message) unmarshal(data []byte) error { m.text = string(data); return nil }

var messages = cache.Codec(
	func(m any) ([]byte, error) { return m.(*message).marshal() },
	func(data []byte, m any) error { return m.(*message).unmarshal(data) },
)

// keeps checks that a value comes back from the cache, and returns what is stored.
func keeps[V any](t *testing.T, value V, options ...cache.Option) client.LeaseResult {
	t.Helper()
	c := connect(t, testnode.Start(t))
	loads := 0
	values := cache.New(c, "value", func(context.Context, int) (V, error) { loads++; return value, nil }, options...)
	for range 2 {
		got, err := values.Get(testCtx(t), 1)
		require.NoError(t, err)
		require.Equal(t, value, got)
		many, err := values.GetMany(testCtx(t), []int{1})
		require.NoError(t, err)
		require.Equal(t, map[int]V{1: value}, many)
	}
	require.Equal(t, 1, loads)
	return peek(t, c, "value:1")
}

func TestCodecs(t *testing.T) {
	keeps(t, pencil)
	keeps(t, &pencil)
	keeps[*product](t, nil) // a loader may return that for a row without a value
	keeps(t, []product{pencil, pencil})
	keeps(t, map[string]int{"a": 1})
	keeps(t, "text")
	keeps(t, time.Unix(1, 2).UTC())
	keeps(t, pencil, cache.Gob())
	keeps(t, &pencil, cache.Gob())
	keeps(t, []string{"a", "b"}, cache.Gob())
	require.Equal(t, "text", string(keeps(t, &message{"text"}, messages).Value))
	require.Equal(t, "\x00\xff", string(keeps(t, []byte("\x00\xff")).Value), "bytes are stored as they are")
}

func TestCompression(t *testing.T) {
	text := strings.Repeat("text ", 1000)
	require.Len(t, keeps(t, text).Value, 5002, "quoted JSON")
	require.Less(t, len(keeps(t, text, cache.Compress(100)).Value), 500)
	require.Len(t, keeps(t, text, cache.Compress(6000)).Value, 5002)
	noise := make([]byte, 1000)
	for i, x := 0, uint32(1); i < len(noise); i++ {
		x = x*1664525 + 1013904223
		noise[i] = byte(x >> 24)
	}
	require.Equal(t, noise, keeps(t, noise, cache.Compress(100)).Value, "compression would make it larger")
}

// A cache without the option reads compressed values, too.
func TestCompressionIsNoVersion(t *testing.T) {
	c := connect(t, testnode.Start(t))
	text := strings.Repeat("text ", 1000)
	load := func(context.Context, int) (string, error) { return text, nil }
	fail := func(context.Context, int) (string, error) { return "", errors.New("must not be loaded") }
	_, err := cache.New(c, "value", load, cache.Compress(100)).Get(testCtx(t), 1)
	require.NoError(t, err)
	got, err := cache.New(c, "value", fail).Get(testCtx(t), 1)
	require.NoError(t, err)
	require.Equal(t, text, got)
}

// Each caller may change what it got.
func TestCallersDoNotShareValues(t *testing.T) {
	c := connect(t, testnode.Start(t))
	values := cache.New(c, "value", func(context.Context, int) ([]byte, error) { return []byte("abc"), nil })
	for range 3 {
		got, err := values.Get(testCtx(t), 1)
		require.NoError(t, err)
		require.Equal(t, "abc", string(got))
		got[0] = 'x'
	}
}

// A loader may return the same bytes each time, such as a default. A caller that changes its copy changes nobody else's.
func TestCallersDoNotChangeTheValueOfTheLoader(t *testing.T) {
	none := []byte("none")
	pages := cache.New(connect(t, testnode.Start(t)), "page", func(context.Context, int) ([]byte, error) { return none, nil })
	for id := range 3 {
		page, err := pages.Get(testCtx(t), id)
		require.NoError(t, err)
		require.Equal(t, "none", string(page))
		page[0] = 'x'
		many, err := pages.GetMany(testCtx(t), []int{id + 10, id + 20})
		require.NoError(t, err)
		require.Equal(t, map[int][]byte{id + 10: []byte("none"), id + 20: []byte("none")}, many)
		many[id+10][1] = 'x'
	}
}
