package cache_test

import (
	"context"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/internal/test/testnode"
)

const lowerUUID, upperUUID = "0b9f6a3e-52c1-4d7e-8a40-c3d2e1f0ab17", "0B9F6A3E-52C1-4D7E-8A40-C3D2E1F0AB17"

func TestSpellings(t *testing.T) {
	type slot struct {
		Room int
		At   time.Time
	}
	noon := time.Date(2026, 1, 2, 12, 0, 0, 500, time.UTC)
	local := noon.In(time.FixedZone("", 3600))
	t.Run("UUID", func(t *testing.T) { testSpellings(t, lowerUUID, upperUUID, strings.ToLower) })
	t.Run("instant", func(t *testing.T) { testSpellings(t, noon, local, time.Time.UTC) })
	t.Run("field", func(t *testing.T) {
		testSpellings(t, slot{1, noon}, slot{1, local}, func(s slot) slot { return slot{s.Room, s.At.UTC()} })
	})
}

func testSpellings[K comparable](t *testing.T, usual, other K, normal func(K) K) {
	n, ctx, row := testnode.Start(t), testCtx(t), 0
	load := func(context.Context, []K) (map[K]int, error) { return map[K]int{usual: row}, nil }
	write := func(context.Context, client.Intents) error { row++; return nil }
	c := connect(t, n)
	plain, normalized := cache.NewBatch(c, "n", load), cache.NewBatch(strict(t, n), "n", load, cache.Normalize(normal))

	require.NotEqual(t, plain.Key(usual), plain.Key(other))
	require.Equal(t, row, get(t, plain, usual))
	require.Empty(t, c.Stats().Warnings)
	require.Equal(t, row, get(t, plain, other), "the loader has returned the row under another spelling")
	require.Equal(t, map[string]uint64{"id spelling": 1}, c.Stats().Warnings)
	for _, writer := range []*cache.Cache[K, int]{plain, normalized} {
		require.NoError(t, writer.Update(ctx, other, write))
		require.Equal(t, row, get(t, plain, usual))
		require.Equal(t, row, get(t, plain, other))
	}

	whole := cache.New(c, "whole", func(ctx context.Context, _ int) (int, error) { return plain.Get(ctx, other) })
	require.Equal(t, row, get(t, whole, 1))
	require.NoError(t, plain.Update(ctx, usual, write))
	require.Equal(t, row, get(t, whole, 1))
	require.Equal(t, row, get(t, plain, other), "no write under the usual spelling reaches this one, so it is not cached")

	require.Equal(t, plain.Key(usual), normalized.Key(other))
	require.NoError(t, normalized.Update(ctx, usual, write))
	found, err := normalized.GetMany(ctx, []K{usual, other})
	require.NoError(t, err)
	require.Equal(t, map[K]int{usual: row, other: row}, found)
}

func TestNormalizeOfAnotherType(t *testing.T) {
	_, err := cache.New(nil, "n", constant(1), cache.Normalize(strings.ToLower)).Get(testCtx(t), 1)
	require.ErrorIs(t, err, client.ErrInvalid)
	require.ErrorContains(t, err, "func(int) int")
}

// 1 A reader asks for Ann, and the database finds ann. 2 A writer updates ann. 3 The reader gets the old row.
func TestSchedule_A27_ARowIsReadInAnotherCase(t *testing.T) {
	type login struct {
		Site  netip.Addr
		Empty struct{}
		Names [2]string
		At    time.Time
	}
	type account struct {
		Login any
		Role  int
	}
	at := time.Date(2026, 1, 2, 12, 0, 0, 0, time.UTC)
	t.Run("text", func(t *testing.T) {
		testCases(t, func(s string) string { return s }, func(name string, role int) account { return account{name, role} })
	})
	t.Run("fields, and a list", func(t *testing.T) {
		testCases(t, func(s string) login { return login{Site: netip.IPv6Loopback(), Names: [2]string{"a,b", s}, At: at} },
			func(name string, role int) []map[string]*account {
				return []map[string]*account{{"first": {name, role}}}
			})
	})
}

func testCases[K comparable, V any](t *testing.T, idOf func(name string) K, valueOf func(name string, role int) V) {
	n, ctx := testnode.Start(t), testCtx(t)
	for kind, stored := range map[string]string{"low": "åsa, b", "mixed": "Åsa, B"} {
		c, role := connect(t, n), 0
		accounts := cache.New(c, kind, func(context.Context, K) (V, error) { return valueOf(stored, role), nil })
		write := func(context.Context, client.Intents) error { role++; return nil }
		isCached := map[string]bool{"åsa, b": true, "ÅSA, B": false, "åsa, b ": false, "Åsa, B": false}
		isCached[stored] = true
		for range 2 {
			for typed, want := range isCached {
				require.Equal(t, valueOf(stored, role), get(t, accounts, idOf(typed)), typed)
				require.Equal(t, want, peek(t, c, accounts.Key(idOf(typed))).Status == client.Hit, typed)
			}
			require.NoError(t, accounts.Update(ctx, idOf(stored), write))
		}
		get(t, accounts, idOf("åsa, b"))
		require.NoError(t, c.Update(ctx, []string{accounts.Key(idOf("ÅSA, B  "))}, write))
		require.Equal(t, valueOf(stored, role), get(t, accounts, idOf("åsa, b")))
		require.Positive(t, c.Stats().Warnings["id spelling"])
	}
}

func TestIDsWhoseCaseMattersKeepTheirHits(t *testing.T) {
	n, ctx := testnode.Start(t), testCtx(t)
	c := strict(t, n)
	withOwnID := func(_ context.Context, code string) ([]string, error) { return []string{"K7AB", code}, nil }
	withoutID := func(context.Context, string) ([]string, error) { return []string{"K7AB"}, nil }
	codes, exact := cache.New(c, "code", withOwnID), cache.New(c, "exact", withoutID, cache.Normalize(strings.Clone))
	for from, ids := range map[*cache.Cache[string, []string]][]string{codes: {"k7Ab"}, exact: {"k7Ab", "k7ab"}} {
		for _, id := range ids {
			get(t, from, id)
			require.NoError(t, from.Invalidate(ctx, "k7aB"))
			require.Equal(t, client.Hit, peek(t, c, from.Key(id)).Status)
		}
	}
}
