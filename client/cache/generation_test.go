package cache_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/client/clienttest"
	"github.com/leasecache/leasecache/client/pagecache"
	"github.com/leasecache/leasecache/internal/test/bubble"
)

// catalog has lists in groups of ten. Each list is the number of the commits so far, and those with negative ids are missing at first.
type catalog struct {
	node   *clienttest.Cache
	c      *client.Client
	groups *cache.Generations
	lists  *cache.Cache[int, int64]

	commits, loads atomic.Int64
	afterQuery     func()
}

func groupOf(id int) []string { return []string{strconv.Itoa(id / 10)} }

func inCatalog(t *testing.T, test func(t *testing.T, s *catalog), options ...cache.Option) {
	bubble.Test(t, func(t *testing.T) {
		s := &catalog{node: clienttest.Start(t)}
		s.c = s.node.Client(client.Options{Strict: true, TTL: time.Minute})
		s.groups = cache.NewGenerations(s.c, "group")
		s.lists = cache.NewBatch(s.c, "list", s.query, options...).DependsOn(s.groups, groupOf)
		test(t, s)
	})
}

func (s *catalog) query(_ context.Context, ids []int) (map[int]int64, error) {
	found, commits := make(map[int]int64), s.commits.Load()
	for _, id := range ids {
		if s.loads.Add(1); id >= 0 || commits > 0 {
			found[id] = commits
		}
	}
	if after := s.afterQuery; after != nil {
		s.afterQuery = nil
		after()
	}
	return found, nil
}

func (s *catalog) commit(context.Context, client.Intents) error {
	s.commits.Add(1)
	return nil
}

// loadsOf reads lists twice, and returns how many were loaded.
func (s *catalog) loadsOf(t *testing.T, lists *cache.Cache[int, int64], ids ...int) int {
	before := s.loads.Load()
	for range 2 {
		_, err := lists.GetMany(t.Context(), ids)
		require.NoError(t, err)
	}
	return int(s.loads.Load() - before)
}

// writes are the ways to commit, and to name the generation 0.
var writes = map[string]func(ctx context.Context, s *catalog) error{
	"Update": func(ctx context.Context, s *catalog) error { return s.groups.Update(ctx, "0", s.commit) },
	"Also": func(ctx context.Context, s *catalog) error {
		return s.c.Update(ctx, []string{"row"}, s.commit, s.groups.Also("0"))
	},
	"Announce": func(ctx context.Context, s *catalog) error {
		return s.c.Update(ctx, nil, func(ctx context.Context, in client.Intents) error {
			in.AcceptAnnounced()
			if err := s.groups.Announce(ctx, "0"); err != nil {
				return err
			}
			if _, err := in.OpenAnnounced(ctx); err != nil {
				return err
			}
			return s.commit(ctx, in)
		}, client.OnlyAnnounced())
	},
	"Invalidate": func(ctx context.Context, s *catalog) error {
		s.commits.Add(1)
		return s.groups.Invalidate(ctx, "0")
	},
}

func TestAWriteOutdatesOnlyItsGeneration(t *testing.T) {
	for name, write := range writes {
		t.Run(name, func(t *testing.T) {
			inCatalog(t, func(t *testing.T, s *catalog) {
				require.Equal(t, 5, s.loadsOf(t, s.lists, -1, 1, 2, 11, 12))
				require.NoError(t, write(t.Context(), s))
				require.Zero(t, s.loadsOf(t, s.lists, 11, 12), "they only came in the same batch")
				for _, id := range []int{-1, 1, 2} {
					require.EqualValues(t, 1, get(t, s.lists, id))
				}
				require.Zero(t, s.loadsOf(t, s.lists, -1, 1, 2))
			})
		})
	}
}

// 1: R queries v0. 2: W commits v1, and names the generation. 3: another reader makes the next one. 4: R fills. 5: R must get v1.
func TestSchedule_V7_AWriteBetweenTheQueryAndTheFill(t *testing.T) {
	for name, write := range writes {
		t.Run(name, func(t *testing.T) {
			inCatalog(t, func(t *testing.T, s *catalog) {
				for before := range int64(2) { // without a generation, and with one
					s.afterQuery = func() {
						assert.NoError(t, write(t.Context(), s))
						get(t, s.lists, 5)
					}
					require.Equal(t, before, get(t, s.lists, int(before)))
					require.Equal(t, before+1, get(t, s.lists, int(before)))
				}
			})
		})
	}
}

func TestSchedule_V7_NoHitDuringAWrite(t *testing.T) {
	inCatalog(t, func(t *testing.T, s *catalog) {
		require.NoError(t, s.groups.Update(t.Context(), "0", func(context.Context, client.Intents) error {
			assert.Zero(t, get(t, s.lists, 1))
			s.commits.Add(1)
			assert.EqualValues(t, 1, get(t, s.lists, 1))
			s.commits.Add(1)
			return nil
		}))
		require.EqualValues(t, 2, get(t, s.lists, 1))
	})
}

// 1: an older release fills v0 without the generation. 2: W commits v1, and names only that. 3: R must get v1.
func TestSchedule_V7_AValueWithoutItsGenerationIsReplaced(t *testing.T) {
	inCatalog(t, func(t *testing.T, s *catalog) {
		older := cache.NewBatch(s.node.Client(client.Options{}), "list", s.query)
		get(t, older, 1)
		require.NoError(t, s.groups.Update(t.Context(), "0", s.commit))
		require.EqualValues(t, 1, get(t, s.lists, 1))
		require.Zero(t, s.loadsOf(t, older, 1)+s.loadsOf(t, s.lists, 1), "both releases use the new value")
	})
}

// 1: W writes v1, and announces the generation. 2: its loader finds the transaction, and fills v1. 3: W crashes.
func TestSchedule_U21_AnAnnouncedGenerationPreventsTheFill(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newService(t)
		groups := cache.NewGenerations(s.client, "group")
		lists := s.ours.DependsOn(groups, groupOf)
		get(t, lists, 2)
		require.NoError(t, s.increment(withHolder(t.Context()), func(ctx context.Context) error {
			assert.NoError(t, groups.Announce(ctx, "0"))
			_, err := lists.Get(ctx, 1)
			assert.Zero(t, get(t, lists, 1))
			return err
		}))
	})
}

func TestTheCaseOfANameDoesNotMatter(t *testing.T) {
	inCatalog(t, func(t *testing.T, s *catalog) {
		const uuid = "6BA7B810-9DAD-11D1-80B4-00C04FD430C8"
		names := []string{"Ann", "ann", uuid}
		lists := s.lists.DependsOn(s.groups, func(id int) []string { return names[id : id+1] })
		require.Equal(t, 3, s.loadsOf(t, lists, 0, 1, 2))
		require.NoError(t, s.groups.Update(t.Context(), "ANN", s.commit))
		require.Equal(t, 2, s.loadsOf(t, lists, 0, 1, 2))
		require.NoError(t, s.c.Invalidate(t.Context(), "group:"+uuid)) // as a follower does
		require.Equal(t, 1, s.loadsOf(t, lists, 0, 1, 2))
	})
}

func TestGenerationsOfTenants(t *testing.T) {
	inCatalog(t, func(t *testing.T, s *catalog) {
		shared := cache.NewGenerations(s.c, "catalog").Tenant("shared")
		lists := s.lists.DependsOn(shared, func(int) []string { return []string{"all"} })
		loads := func() []int {
			return []int{s.loadsOf(t, lists.Tenant("acme"), 1), s.loadsOf(t, lists.Tenant("other"), 1)}
		}
		require.Equal(t, []int{1, 1}, loads())
		require.NoError(t, s.groups.Tenant("acme").Invalidate(t.Context(), "0"))
		require.Equal(t, []int{1, 0}, loads())
		require.NoError(t, s.lists.Tenant("other").Update(t.Context(), 99, s.commit, s.groups.Also("0")))
		require.Equal(t, []int{0, 1}, loads())
		require.NoError(t, shared.Invalidate(t.Context(), "all"))
		require.Equal(t, []int{1, 1}, loads())
	})
}

func TestGenerationsReachCopiesAndPages(t *testing.T) {
	inCatalog(t, func(t *testing.T, s *catalog) {
		site := pagecache.Handler(s.c, "page", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			list, _ := s.lists.Get(r.Context(), 1)
			_, _ = w.Write(strconv.AppendInt(nil, list, 10))
		}), pagecache.Options{})
		visit := func() *httptest.ResponseRecorder {
			reply := httptest.NewRecorder()
			site.ServeHTTP(reply, httptest.NewRequest(http.MethodGet, "/", nil))
			return reply
		}
		writer := cache.NewGenerations(s.node.Client(client.Options{}), "group")
		for want := range int64(3) {
			require.Equal(t, want, get(t, s.lists, 2))
			require.True(t, getsCopy(&nearShop{c: s.c}, s.lists, 2))
			for range 4 {
				require.Equal(t, strconv.FormatInt(want, 10), visit().Body.String())
			}
			require.Contains(t, visit().Header().Get("Cache-Status"), "hit")
			require.NoError(t, writer.Update(t.Context(), "0", s.commit))
		}
	}, cache.Near())
}

func TestAGenerationLastsUntilItIsLost(t *testing.T) {
	inCatalog(t, func(t *testing.T, s *catalog) {
		require.Equal(t, 1, s.loadsOf(t, s.lists, 1))
		first := peek(t, s.c, "group:0")
		require.Equal(t, client.NoExpiry, first.TTL)
		s.node.Advance(100 * 24 * time.Hour)
		require.Equal(t, 1, s.loadsOf(t, s.lists, 1))
		require.Equal(t, first.Value, peek(t, s.c, "group:0").Value)

		require.NoError(t, s.c.FlushPrefix(t.Context(), "group:"))
		require.Equal(t, 1, s.loadsOf(t, s.lists, 1))
		s.node.SetFaults(clienttest.Faults{Away: true})
		require.Equal(t, 2, s.loadsOf(t, s.lists, 1))
	})
}

func TestGenerationsCountWithIgnoreParts(t *testing.T) {
	inCatalog(t, func(t *testing.T, s *catalog) {
		get(t, s.lists, 1)
		require.NoError(t, s.groups.Update(t.Context(), "0", s.commit))
		require.EqualValues(t, 1, get(t, s.lists, 1))
	}, cache.IgnoreParts())
}

func TestABatchMayHaveMoreGenerationsThanAValue(t *testing.T) {
	inCatalog(t, func(t *testing.T, s *catalog) {
		ids := make([]int, 1500)
		for i := range ids {
			ids[i] = 10 * i
		}
		require.Equal(t, len(ids), s.loadsOf(t, s.lists, ids...))
	})
}

func TestCheckFreshnessSkipsGenerations(t *testing.T) {
	inCatalog(t, func(t *testing.T, s *catalog) {
		var compared atomic.Int64
		s.c.Observe(client.Observer{Freshness: func(_ context.Context, key string, staleFor time.Duration) {
			assert.Contains(t, key, "list:")
			assert.Zero(t, staleFor)
			compared.Add(1)
		}})
		s.c.CheckFreshness(client.FreshnessOptions{Share: 1})
		for i := range 20 {
			time.Sleep(2 * time.Second)
			get(t, s.lists, i/2)
		}
		time.Sleep(time.Second)
		require.EqualValues(t, 10, compared.Load())
	})
}

func TestWrongGenerationsAreErrors(t *testing.T) {
	inCatalog(t, func(t *testing.T, s *catalog) {
		get(t, s.lists, 1)
		for _, wrong := range []*cache.Cache[int, int64]{
			s.lists.DependsOn(nil, groupOf), s.lists.DependsOn(s.groups, nil),
			s.lists.DependsOn(cache.NewGenerations(s.c, ""), groupOf),
		} {
			_, err := wrong.Get(t.Context(), 1)
			require.ErrorIs(t, err, client.ErrInvalid)
		}
		_, err := s.lists.DependsOn(s.groups, func(int) []string { panic("no group") }).Get(t.Context(), 1)
		require.ErrorIs(t, err, cache.ErrPanic)
	})
}
