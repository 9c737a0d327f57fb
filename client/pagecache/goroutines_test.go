package pagecache

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"runtime/pprof"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/client/store"
)

// A release of Go may change these functions of its runtime, or what goroutines inherit.
func TestLabelsIdentifyAGoroutineAndItsChildren(t *testing.T) {
	before := goroutineLabels()
	ctx := pprof.WithLabels(t.Context(), pprof.Labels("page", "a"))
	pprof.SetGoroutineLabels(ctx)
	own := goroutineLabels()
	require.True(t, own != nil && own != before)

	var child sync.WaitGroup
	child.Go(func() { assert.Equal(t, own, goroutineLabels()) })
	child.Wait()

	pprof.Do(ctx, pprof.Labels("step", "b"), func(context.Context) {})
	require.Equal(t, own, goroutineLabels())
	pprof.SetGoroutineLabels(pprof.WithLabels(t.Context(), pprof.Labels("page", "a")))
	require.True(t, own != goroutineLabels(), "equal labels have another address")
	setGoroutineLabels(before)
	require.Equal(t, before, goroutineLabels())
}

// W16: 1 The handler reads a row without the request's context. 2 The page is stored. 3 That row changes.
func TestSchedule_W16_AReadWithoutTheContextIsAPart(t *testing.T) {
	for name, run := range map[string]func(read func()){
		"in the handler": func(read func()) { read() },
		"in its goroutine": func(read func()) {
			var child sync.WaitGroup
			child.Go(read)
			child.Wait()
		},
	} {
		s := newShop(t)
		stock := 7
		stocks := cache.New(s.client, "stock", func(context.Context, int) (int, error) { return stock, nil })
		h := s.page(Options{}, func(w http.ResponseWriter, _ *http.Request) {
			run(func() {
				one, _ := stocks.Get(context.Background(), 1)
				many, _ := stocks.GetMany(context.Background(), []int{2})
				fmt.Fprint(w, one, many[2])
			})
		})
		for id, want := range []string{"7 7[0]", "8 7[0]", "8 9[0]"} {
			got := warm(h, "/")
			require.Equal(t, []string{"hit", want}, []string{got.status, got.body}, name)
			stock++
			require.NoError(t, stocks.Invalidate(t.Context(), id+1))
		}
	}
}

func TestAPageMayHaveOnlyReadsWithoutTheContext(t *testing.T) {
	s := newShop(t)
	bare := s.bare(nil)
	h := Handler(s.client, "page", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		bare.ServeHTTP(w, r.WithContext(context.Background()))
	}), Options{})
	require.Equal(t, "hit", warm(h, "/").status)
	s.raisePrice()
	require.Equal(t, "[1]", get(h, "/").body)
	require.Empty(t, s.log.String())
}

func TestWorkWithoutTheContextKeepsAPageCached(t *testing.T) {
	s := newShop(t)
	returned := make(chan struct{})
	var later sync.WaitGroup
	counters := store.New[int, int](s.client, "counter", time.Hour)
	require.NoError(t, counters.Set(t.Context(), 1, 1))
	uncacheable := []*cache.Cache[int, int]{
		cache.New(s.client, "failing", func(context.Context, int) (int, error) { return 0, io.EOF }),
		cache.New(s.client, "of a store", counters.Get),
		cache.New(s.server.Client(client.Options{Namespace: "other/"}), "other", func(context.Context, int) (int, error) { return 1, nil }),
	}
	h := s.page(Options{}, func(http.ResponseWriter, *http.Request) {
		for _, values := range uncacheable {
			_, _ = values.Get(context.Background(), 1)
		}
		assert.NoError(t, s.products.Invalidate(context.Background(), 2))
		later.Go(func() {
			<-returned
			assert.Nil(t, findHandler())
		})
	})
	before := goroutineLabels()
	require.Equal(t, "hit", warm(h, "/").status)
	require.Equal(t, before, goroutineLabels())
	close(returned)
	later.Wait()
}
