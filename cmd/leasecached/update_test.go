package main

import (
	"context"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
)

// source is a database in memory. It has one row, whose version only grows, and the fence of that row's shard.
type source struct {
	mu      sync.Mutex // makes the check of the fence and the commit one step
	fence   uint64
	version atomic.Int64
}

const rowKey = "row"

// load is slow, so that writes overtake it.
func (s *source) load(context.Context, string) (client.Value, error) {
	version := s.version.Load()
	time.Sleep(time.Millisecond)
	return client.Value{Data: strconv.AppendInt(nil, version, 10)}, nil
}

// commit raises the version, and gives readers time to meet the new row before the cache hears of it.
func (s *source) commit(_ context.Context, in client.Intents) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, guard := range in.Guards() {
		if s.fence > guard.Token {
			return &client.FencedError{Shard: guard.Shard, Token: guard.Token, Row: s.fence}
		}
	}
	s.version.Add(1)
	time.Sleep(time.Millisecond)
	return nil
}

func (s *source) Fence(_ context.Context, _ string, _ uint32, token uint64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.fence = max(s.fence, token)
	return nil
}

// raceCounts says what a race has seen so far. A read is old if a newer version was committed before it began.
type raceCounts struct{ writes, oldReads, hits uint64 }

// race runs readers beside a writer, with separate clients of a real process, until it has seen enough.
func race(t *testing.T, write func(*client.Client, *source) error, enough func(raceCounts) bool) raceCounts {
	cmd := nodeIn(t, t.TempDir())
	addr, _, log := startProgram(t, cmd)
	defer func() {
		require.NoError(t, cmd.Process.Signal(syscall.SIGTERM))
		text := log()
		require.NoError(t, cmd.Wait(), text)
	}()
	db := new(source)
	options := client.Options{Addr: addr, Fencer: db, RequestTimeout: time.Minute, Intent: time.Minute}
	reader, err := client.New(options)
	require.NoError(t, err)
	defer reader.Close()
	writer, err := client.New(options)
	require.NoError(t, err)
	defer writer.Close()
	ctx, stop := context.WithTimeout(t.Context(), 2*time.Minute)
	defer stop()
	// A new node answers before it owns its shards, and refuses writes until then.
	require.Eventually(t, func() bool { return write(writer, db) == nil }, time.Minute, 10*time.Millisecond)

	var oldReads atomic.Uint64
	var readers sync.WaitGroup
	for range 4 {
		readers.Go(func() {
			for ctx.Err() == nil {
				if readsOld(t, reader, db) {
					oldReads.Add(1)
				}
			}
		})
	}
	var seen raceCounts
	for !enough(seen) && assert.NoError(t, ctx.Err(), "%+v", seen) && assert.NoError(t, write(writer, db)) {
		time.Sleep(time.Duration(seen.writes%8) * time.Millisecond) // the next write meets a load, or a cached value
		seen = raceCounts{seen.writes + 1, oldReads.Load(), reader.Stats().Hits}
	}
	stop()
	readers.Wait()
	seen.oldReads = oldReads.Load()
	return seen
}

func readsOld(t *testing.T, c *client.Client, db *source) bool {
	committed := db.version.Load()
	v, err := c.Get(t.Context(), rowKey, db.load)
	assert.NoError(t, err)
	got, err := strconv.ParseInt(string(v.Data), 10, 64)
	assert.NoError(t, err)
	return got < committed
}

func TestUpdateLetsNoReaderSeeAnOldValue(t *testing.T) {
	update := func(c *client.Client, db *source) error { return c.Update(t.Context(), []string{rowKey}, db.commit) }
	seen := race(t, update, func(n raceCounts) bool { return n.writes >= 300 && n.hits >= 1000 })
	require.Zero(t, seen.oldReads, "%+v", seen)
}

// The same race finds stale values without Update, between the commit and the invalidation.
func TestInvalidateLeavesOldValuesForAMoment(t *testing.T) {
	invalidate := func(c *client.Client, db *source) error {
		assert.NoError(t, db.commit(t.Context(), client.Intents{}))
		return c.Invalidate(t.Context(), rowKey)
	}
	seen := race(t, invalidate, func(n raceCounts) bool { return n.oldReads > 0 })
	require.NotZero(t, seen.oldReads)
}
