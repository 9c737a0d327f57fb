package cache_test

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/client/clienttest"
	"github.com/leasecache/leasecache/client/internal/scope"
	"github.com/leasecache/leasecache/internal/test/bubble"
	"github.com/leasecache/leasecache/internal/test/testnode"
)

// deploy has two releases. Only the next one reads the column that writes change, so the old one always stores the same bytes.
type deploy struct {
	*service
	old  *cache.Cache[int, string]
	next *cache.Cache[int, int64]

	oldLoads, nextLoads atomic.Int64
	afterQuery          func() // of the next release's next load
}

func inDeploy(t *testing.T, test func(t *testing.T, d *deploy), options ...cache.Option) {
	bubble.Test(t, func(t *testing.T) {
		d := &deploy{service: newService(t)}
		d.old = cache.New(d.server.Client(client.Options{}), "row", func(context.Context, int) (string, error) {
			d.oldLoads.Add(1)
			return "same", nil
		}, options...)
		d.next = cache.New(d.client, "row", d.load, options...)
		test(t, d)
	})
}

func (d *deploy) load(ctx context.Context, id int) (int64, error) {
	d.nextLoads.Add(1)
	version, err := d.find(ctx, id)
	if after := d.afterQuery; after != nil {
		d.afterQuery = nil
		after()
	}
	return version, err
}

func (d *deploy) commit(context.Context, client.Intents) error {
	d.committed.Add(1)
	return nil
}

func (d *deploy) sideHits() uint64 { return d.client.Stats().Kinds["row"].SideHits }

// requireHits lets the old release read first, and requires that the next one then gets the database's value, with at most one load.
func (d *deploy) requireHits(t *testing.T, next *cache.Cache[int, int64]) {
	t.Helper()
	get(t, d.old, 1)
	require.Equal(t, d.committed.Load(), get(t, next, 1))
	loads := d.oldLoads.Load() + d.nextLoads.Load()
	for range 4 {
		time.Sleep(100 * time.Millisecond) // a client's first copy needs a lease from the node
		get(t, d.old, 1)
		require.Equal(t, d.committed.Load(), get(t, next, 1))
		found, err := next.GetMany(t.Context(), []int{1})
		require.NoError(t, err)
		require.Equal(t, map[int]int64{1: d.committed.Load()}, found)
	}
	require.Equal(t, loads, d.oldLoads.Load()+d.nextLoads.Load())
}

// V9: 1 W changes a column that only the next release reads. 2 The old one fills the same bytes again. 3 The side value counts again.
func TestSchedule_V9_TheSameBytesAreNoAnchor(t *testing.T) {
	for name, options := range map[string][]cache.Option{"plain": nil, "with copies": {cache.Near()}} {
		t.Run(name, func(t *testing.T) {
			inDeploy(t, func(t *testing.T, d *deploy) {
				whole := cache.New(d.client, "whole", d.next.Get, options...)
				for range 3 {
					d.requireHits(t, whole)
					d.requireHits(t, d.next)
					require.NoError(t, d.old.Update(t.Context(), 1, d.commit))
				}
				require.Equal(t, []int64{3, 3}, []int64{d.oldLoads.Load(), d.nextLoads.Load()})
				require.Equal(t, options != nil, d.client.Stats().CopyHits > 0)
			}, options...)
		})
	}
}

// V10: 1 R queries v0. 2 W commits v1. 3 The other release fills the key. 4 R ties v0 to that fill.
func TestSchedule_V10_AWriteOvertakesASideLoad(t *testing.T) {
	inDeploy(t, func(t *testing.T, d *deploy) {
		get(t, d.old, 1)
		d.afterQuery = func() {
			assert.NoError(t, d.old.Update(t.Context(), 1, d.commit))
			get(t, d.old, 1)
		}
		require.Zero(t, get(t, d.next, 1))
		d.requireHits(t, d.next)
	})
}

// V11: 1 W writes v1, and announces it. 2 Its loader finds the transaction, and fills v1 beside the key. 3 W crashes.
func TestSchedule_V11_AnAnnouncedKeyGetsNoSideValue(t *testing.T) {
	inDeploy(t, func(t *testing.T, d *deploy) {
		get(t, d.old, 1)
		require.NoError(t, d.increment(withHolder(t.Context()), func(ctx context.Context) error {
			assert.NoError(t, d.next.Announce(ctx, 1))
			_, err := d.next.Get(ctx, 1)
			assert.Zero(t, get(t, d.next, 1))
			return err
		}))
	})
}

// V11: the same, but the side value is a hit, and the loader of a whole also reads the transaction.
func TestSchedule_V11_AnAnnouncedKeyGetsNoWhole(t *testing.T) {
	inDeploy(t, func(t *testing.T, d *deploy) {
		d.requireHits(t, d.next)
		whole := cache.New(d.client, "whole", func(ctx context.Context, id int) (int64, error) {
			_, _ = d.next.Get(ctx, id)
			return d.find(ctx, id)
		})
		require.NoError(t, d.increment(withHolder(t.Context()), func(ctx context.Context) error {
			assert.NoError(t, d.next.Announce(ctx, 1))
			_, err := whole.Get(ctx, 1)
			assert.Zero(t, get(t, whole, 1))
			return err
		}))
	})
}

// V12: 1 The next release has a side value. 2 A writer names something else than the side key. 3 That value stays.
func TestSchedule_V12_EachWriteReachesASideValue(t *testing.T) {
	for name, write := range map[string]func(ctx context.Context, d *deploy, groups *cache.Generations) error{
		"the key": func(ctx context.Context, d *deploy, _ *cache.Generations) error { return d.old.Invalidate(ctx, 1) },
		"a flush": func(ctx context.Context, d *deploy, _ *cache.Generations) error { return d.old.Flush(ctx) },
		"a tag of the old release": func(ctx context.Context, d *deploy, _ *cache.Generations) error {
			return d.old.InvalidateTag(ctx, "old")
		},
		"a tag of the next release": func(ctx context.Context, d *deploy, _ *cache.Generations) error {
			return d.old.InvalidateTag(ctx, "next")
		},
		"a generation": func(ctx context.Context, _ *deploy, groups *cache.Generations) error {
			return groups.Invalidate(ctx, "0")
		},
	} {
		t.Run(name, func(t *testing.T) {
			inDeploy(t, func(t *testing.T, d *deploy) {
				groups := cache.NewGenerations(d.client, "group").Tenant("acme")
				d.old = d.old.Tagged(func(int, string) []string { return []string{"old"} }).Tenant("acme")
				d.next = d.next.Tagged(func(int, int64) []string { return []string{"next"} }).DependsOn(groups, groupOf).Tenant("acme")
				d.requireHits(t, d.next)
				require.NotZero(t, d.sideHits())
				d.committed.Add(1)
				require.NoError(t, write(t.Context(), d, groups))
				d.requireHits(t, d.next)
			})
		})
	}
	t.Run("an open intent", func(t *testing.T) {
		inDeploy(t, func(t *testing.T, d *deploy) {
			d.requireHits(t, d.next)
			require.NoError(t, d.old.Update(t.Context(), 1, func(context.Context, client.Intents) error {
				for range 2 {
					assert.Equal(t, d.committed.Add(1), get(t, d.next, 1))
				}
				return nil
			}))
		})
	})
}

// V13: package replicas has this schedule with a real standby.
func TestSchedule_V13_OnlyTheKeyItselfAllowsAReplica(t *testing.T) {
	c := clienttest.New(t)
	load := func(ctx context.Context, _ int) (bool, error) { return scope.Of(ctx).Loader().AllowsReplica, nil }
	require.True(t, get(t, cache.New(c, "row", load), 1))
	require.False(t, get(t, cache.New(c, "row", load, cache.Version(1)), 1))
}

func TestTheRemainingReleaseGetsItsKeyBack(t *testing.T) {
	for name, leave := range map[string]func(ctx context.Context, d *deploy) error{
		"at a write": func(ctx context.Context, d *deploy) error { return d.next.Update(ctx, 1, d.commit) },
		"after ten minutes": func(context.Context, *deploy) error {
			time.Sleep(11 * time.Minute)
			return nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			inDeploy(t, func(t *testing.T, d *deploy) {
				d.old = cache.New(d.server.Client(client.Options{}), "row", constant("later"), cache.Version(1), cache.TTL(time.Hour))
				d.requireHits(t, d.next)
				require.NoError(t, leave(t.Context(), d))
				hits := d.sideHits()
				for range 3 {
					require.Equal(t, d.committed.Load(), get(t, d.next, 1))
				}
				require.Equal(t, hits, d.sideHits())
				require.EqualValues(t, 2, d.nextLoads.Load())
				require.Equal(t, fmt.Sprint(d.committed.Load()), string(peek(t, d.client, "row:1").Value))
			}, cache.TTL(time.Hour))
		})
	}
}

func TestAKilledInstanceHoldsASideKeyForASecond(t *testing.T) {
	inDeploy(t, func(t *testing.T, d *deploy) {
		get(t, d.old, 1)
		killed := d.server.Client(client.Options{})
		_, _ = cache.New(killed, "row", func(context.Context, int) (int64, error) {
			d.server.SetFaults(clienttest.Faults{Away: true}) // so that nothing ends the lease
			return 0, nil
		}).Get(t.Context(), 1)
		_ = killed.Close()
		d.server.SetFaults(clienttest.Faults{})
		time.Sleep(time.Second + time.Millisecond)
		d.requireHits(t, d.next)
	})
}

func TestASlowSideLoadIsCached(t *testing.T) {
	inDeploy(t, func(t *testing.T, d *deploy) {
		d.afterQuery = func() { time.Sleep(5 * time.Second) }
		d.requireHits(t, d.next)
	})
}

func TestMissingRowsBesideAnotherRelease(t *testing.T) {
	inDeploy(t, func(t *testing.T, d *deploy) {
		load := func(context.Context, int) (int, error) {
			d.nextLoads.Add(1)
			return 0, cache.ErrNotFound
		}
		for range 3 {
			for version := range uint16(3) {
				_, err := cache.New(d.client, "missing", load, cache.Version(version)).Get(t.Context(), 1)
				require.ErrorIs(t, err, cache.ErrNotFound)
			}
		}
		require.EqualValues(t, 3, d.nextLoads.Load())
	})
}

func TestAKeyWithoutRoomForASideKeyIsReplaced(t *testing.T) {
	c, id := clienttest.New(t), strings.Repeat("x", 210)
	for version := range uint16(2) {
		rows := cache.New(c, "row", func(context.Context, string) (uint16, error) { return version, nil }, cache.Version(version))
		require.Equal(t, version, get(t, rows, id))
		require.Equal(t, fmt.Sprint(version), string(peek(t, c, rows.Key(id)).Value))
	}
}

func TestRoundTripsOfSideKeys(t *testing.T) {
	var w wire
	node, ids := testnode.Start(t), []int{1, 2, 3, 4, 5, 6, 7, 8}
	old, next := cache.New(connect(t, node), "row", constant(strings.Repeat("x", 10_000))), cache.New(w.connect(t, node), "row", constant(7))
	for _, id := range ids[:5] {
		get(t, old, id)
	}
	readMany := func() {
		found, err := next.GetMany(t.Context(), ids)
		require.NoError(t, err)
		require.Len(t, found, len(ids))
	}
	for trips, read := range map[int64]func(){1: func() { get(t, next, 1) }, 2: readMany} {
		for range 3 {
			read()
		}
		writes, bytes := w.writes.Load(), w.bytes.Load()
		read()
		require.Equal(t, trips, w.writes.Load()-writes)
		require.Less(t, w.bytes.Load()-bytes, int64(1000), "the other release's values stay at the node")
	}
}
