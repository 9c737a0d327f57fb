package cache_test

import (
	"bytes"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/cache"
	"github.com/leasecache/leasecache/internal/test/testnode"
)

func TestTagsThatCannotBeStored(t *testing.T) {
	node := testnode.Start(t)
	for tags, warnings := range map[string]uint64{"1,2,3,4,5,6,7,8,1": 0, "1,2,3,4,5,6,7,8,9": 1, "1,": 1} {
		c := connect(t, node)
		values := cache.New(c, tags, constant(5)).Tagged(func(int, int) []string { return strings.Split(tags, ",") })
		require.Equal(t, 5, get(t, values, 1))
		require.Equal(t, []uint64{warnings, 1 - warnings}, []uint64{c.Stats().Warnings["bad tags"], c.Stats().Fills}, tags)
	}
}

func TestNoRowsFromABatchLoader(t *testing.T) {
	node := testnode.Start(t)
	load := func(_ context.Context, ids []int) (map[int]int, error) {
		if slices.Contains(ids, 3) {
			return nil, fmt.Errorf("picture: %w", sql.ErrNoRows)
		}
		return cache.ByID(ids, func(id int) int { return id }), nil
	}
	c := connect(t, node)
	found, err := cache.NewBatch(c, "value", load).GetMany(testCtx(t), []int{1, 2, 3})
	require.NoError(t, err)
	require.Equal(t, map[int]int{1: 1, 2: 2}, found)
	require.Zero(t, c.Stats().Fills)
	require.Contains(t, c.Stats().Warnings, "batch no rows")

	_, err = cache.NewBatch(strict(t, node), "value", load).Get(prompt(t), 3)
	require.ErrorIs(t, err, client.ErrStrict)
	require.NotErrorIs(t, err, sql.ErrNoRows)
}

func TestRowsOfAFailedBatchAreNotUsed(t *testing.T) {
	values := cache.NewBatch(connect(t, testnode.Start(t)), "value", func(_ context.Context, ids []int) (map[int]string, error) {
		if slices.Contains(ids, 1) {
			return map[int]string{1: "half", 2: "half"}, sql.ErrNoRows // of a second query
		}
		return map[int]string{2: "whole"}, nil
	})
	found, err := values.GetMany(testCtx(t), []int{1, 2})
	require.NoError(t, err)
	require.Equal(t, map[int]string{2: "whole"}, found)
}

func TestReleaseThatCannotStoreItsValueLeavesTheOther(t *testing.T) {
	c := connect(t, testnode.Start(t))
	for kind, value := range map[string]account{"lossy": {Blocked: true}, "large": {Name: strings.Repeat("x", 2<<20)}} {
		get(t, cache.New(c, kind, constant(account{})), 1)
		require.Equal(t, value, get(t, cache.New(c, kind, constant(value), cache.Version(1)), 1))
		require.Equal(t, client.Hit, peek(t, c, kind+":1").Status, kind)
	}
}

func TestBatchLoaderReturnsAnotherID(t *testing.T) {
	c := connect(t, testnode.Start(t))
	users := cache.NewBatch(c, "user", func(_ context.Context, names []string) (map[string]string, error) {
		slices.Reverse(names) // which must not mix up the keys
		return cache.ByID(names, strings.ToLower), nil
	})
	found, err := users.GetMany(testCtx(t), []string{"Ann", "bob"})
	require.NoError(t, err)
	require.Equal(t, map[string]string{"bob": "bob"}, found)
	require.Equal(t, map[string]uint64{"unasked id": 1}, c.Stats().Warnings)
	require.Equal(t, client.Empty, peek(t, c, "user:Ann").Status)
	require.Equal(t, client.Hit, peek(t, c, "user:bob").Status)
}

func TestReadersOfALargeValueDoNotQueue(t *testing.T) {
	node := testnode.Start(t)
	c, other, size := connect(t, node), connect(t, node), 2<<20
	c.Observe(client.Observer{Request: func(_ context.Context, e client.RequestEvent) { require.NoError(t, e.Err) }})
	values := cache.New(c, "value", func(context.Context, int) ([]byte, error) { return make([]byte, size), nil })
	get(t, values, 1)
	held, err := other.GetWithLease(testCtx(t), "value:1", client.LeaseOptions{})
	require.NoError(t, err)
	require.Equal(t, client.Leased, held.Status)
	require.Len(t, get(t, values, 1), size)
	require.Zero(t, c.Stats().Waits)

	require.NoError(t, other.GiveBack(testCtx(t), held.Lease))
	size = 1
	get(t, values, 1)
	require.EqualValues(t, 1, c.Stats().Fills, "it is cached as soon as it fits")
}

type missingFence struct{ client.Fencer }

func (missingFence) Installed(context.Context, string, uint32) error {
	return errors.New("no such table")
}

func TestMissingFenceIsReportedWithoutALogger(t *testing.T) {
	var text bytes.Buffer
	defer log.SetOutput(log.Writer())
	log.SetOutput(&text)
	node := testnode.Start(t)
	c := node.Client(t, func(o *client.Options) { o.Fencer, o.Logger = missingFence{}, nil })
	c.Observe(client.Observer{Read: func(_ context.Context, e client.ReadEvent) { require.Equal(t, client.ReadWithoutCache, e.Result) }})
	values := cache.New(c, "value", constant(5))
	require.Equal(t, 5, get(t, values, 1))
	_, err := values.GetMany(testCtx(t), []int{1, 2})
	require.NoError(t, err)
	require.Equal(t, map[string]uint64{"no fence": 3}, c.Stats().Warnings)
	require.Equal(t, 1, strings.Count(text.String(), "run `leasectl fence install`"))

	c = node.Client(t, func(o *client.Options) { o.Fencer, o.Strict = missingFence{}, true })
	_, err = cache.New(c, "value", constant(5)).Get(testCtx(t), 1)
	require.ErrorIs(t, err, client.ErrStrict)
}
