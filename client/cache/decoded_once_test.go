package cache_test

import (
	"context"
	"encoding/json"
	"fmt"
	"sync/atomic"
	"testing"
	"unsafe"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/client/clienttest"
)

type article struct {
	Title string
	Likes []int
	Extra map[string]any
}

func newArticle(title string) article {
	return article{"the title " + title, []int{1}, map[string]any{"tags": []any{"a"}}}
}

// isRemembered reports whether two hits share the memory of their text, which a clone does and a decoder does not.
func isRemembered(t *testing.T, from *cache.Cache[int, article], id int) bool {
	first, second := get(t, from, id), get(t, from, id)
	return unsafe.StringData(first.Title) == unsafe.StringData(second.Title)
}

// longTitle is too long for the decoder's own table of short texts.
var longTitle = fmt.Sprintf("%300s", "")

func TestSchedule_V14_ARememberedValueIsNeitherOldNorShared(t *testing.T) {
	c, title := clienttest.New(t), ""
	load := func(context.Context, int) (article, error) { return newArticle(title), nil }
	for _, title = range []string{longTitle + "a", longTitle + "b"} {
		articles := cache.New(c, "article", load)
		require.NoError(t, articles.Invalidate(t.Context(), 1))
		for range 5 {
			got := get(t, cache.New(c, "article", load), 1) // as a program that makes its cache for each request
			require.Equal(t, newArticle(title), got)
			got.Likes[0], got.Extra["tags"].([]any)[0] = 2, "b"
		}
		require.True(t, isRemembered(t, articles, 1))
	}
}

// counted counts the calls of its decoder.
type counted int

var decoderCalls atomic.Int64

func (c *counted) UnmarshalJSON(data []byte) error {
	decoderCalls.Add(1)
	return json.Unmarshal(data, (*int)(c))
}

func TestSchedule_V14_AProgramsOwnDecoderRunsAtEachHit(t *testing.T) {
	numbers := cache.New(clienttest.New(t), "number", constant([]counted{7}))
	get(t, numbers, 1)
	before := decoderCalls.Load()
	for range 5 {
		require.Equal(t, []counted{7}, get(t, numbers, 1))
	}
	require.EqualValues(t, 5, decoderCalls.Load()-before)
}

func TestWithoutNearBytesNothingIsRemembered(t *testing.T) {
	articles := cache.New(clienttest.Start(t).Client(client.Options{NearBytes: -1}), "article", constant(newArticle(longTitle)))
	for range 3 {
		require.False(t, isRemembered(t, articles, 1))
	}
}
