package fencing_test

import (
	"context"
	"fmt"
	"io"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/internal/fencing"
	"github.com/leasecache/leasecache/internal/test/process"
	"github.com/leasecache/leasecache/shard"
)

func TestMain(m *testing.M) { os.Exit(process.Main(m)) }

const shards, stuck = 32, 7

// singly is a Fencer whose shard stuck has a writer that never ends.
type singly struct {
	mu           sync.Mutex
	rows         [shards]uint64
	transactions int
}

func (f *singly) Fence(ctx context.Context, _ string, id uint32, token uint64) error {
	if id == stuck {
		<-ctx.Done()
		return ctx.Err()
	}
	f.raise(map[uint32]uint64{id: token})
	return nil
}

func (f *singly) raise(tokens map[uint32]uint64) (raised []uint32) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for id, token := range tokens {
		if id != stuck {
			f.rows[id] = max(f.rows[id], token)
			raised = append(raised, id)
		}
	}
	f.transactions += min(len(raised), 1)
	return raised
}

type sweeping struct{ singly }

func (f *sweeping) FenceMany(_ context.Context, _ string, tokens map[uint32]uint64) ([]uint32, error) {
	return f.raise(tokens), nil
}

var keys = fencing.KeyOfEachShard("shop:", "k", shards)

// afterCrash returns a client of a node whose shards are all in doubt, and a function that makes further ones.
func afterCrash(t *testing.T, fencer client.Fencer) (_ *client.Client, connect func() *client.Client) {
	process.NeedsTime(t)
	t.Parallel()
	nodes := process.StartCluster(t, process.Options{Flags: []string{"--shards", fmt.Sprint(shards)}})
	connect = func() *client.Client {
		nodes.AwaitEven()
		c, err := client.New(client.Options{Addr: nodes.Listen(0), Namespace: "shop:", Fencer: fencer, RequestTimeout: time.Minute})
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, c.Close()) })
		return c
	}
	require.NoError(t, connect().Update(t.Context(), keys, func(context.Context, client.Intents) error { return nil }, client.WithIntent(time.Minute)))
	require.NoError(t, nodes.Nodes[0].Kill())
	nodes.Start(0)
	c := connect()
	require.Eventually(t, func() bool { return len(inDoubt(t, c)) == shards }, time.Minute, 10*time.Millisecond)
	return c, connect
}

func inDoubt(t *testing.T, c *client.Client) (ids []int) {
	for id, key := range keys {
		found, _ := c.Peek(t.Context(), key) // a node that starts has no doubts yet
		if found.InDoubt {
			ids = append(ids, id)
		}
	}
	return ids
}

func requireOnlyStuck(t *testing.T, c *client.Client) {
	require.Eventually(t, func() bool { return len(inDoubt(t, c)) <= 1 }, 30*time.Second, 10*time.Millisecond)
	require.Equal(t, []int{stuck}, inDoubt(t, c))
}

func failingLoad(context.Context, string) (client.Value, error) { return client.Value{}, io.EOF }

// U18: 1 W has locked the row of its shard. 2 A sweep skips that row, but counts it. 3 R fills v1. 4 W commits v2.
func TestSchedule_U18_ASweepSparesOnlyTheStuckShard(t *testing.T) {
	fencer := new(sweeping)
	c, _ := afterCrash(t, fencer)
	_, err := c.Get(t.Context(), keys[0], failingLoad)
	require.ErrorIs(t, err, io.EOF)
	requireOnlyStuck(t, c)
	require.Equal(t, 1, fencer.transactions)
	require.Equal(t, shard.EpochOf(fencer.rows[1]).Base(), fencer.rows[1], "the writers of this epoch pass")

	ctx, cancel := context.WithTimeout(t.Context(), 6*time.Second)
	defer cancel()
	value, err := c.Get(ctx, keys[stuck], func(context.Context, string) (client.Value, error) { return client.Value{}, nil })
	require.NoError(t, err, "the reader has time left for its load")
	require.False(t, value.Cached)
}

func TestSchedule_U18_SingleFencesDoNotFeedThemselves(t *testing.T) {
	fencer := new(singly)
	c, _ := afterCrash(t, fencer)
	var readers sync.WaitGroup
	for _, key := range keys {
		readers.Go(func() {
			_, err := c.Get(t.Context(), key, failingLoad)
			assert.ErrorIs(t, err, io.EOF)
		})
	}
	readers.Wait()
	require.Eventually(t, func() bool { return c.Stats().FenceErrors > 0 }, time.Minute, time.Millisecond)
	time.Sleep(100 * time.Millisecond) // for a wrong report
	requireOnlyStuck(t, c)
	require.Equal(t, shards-1, fencer.transactions)
}

// stalling is a Fencer whose sweeps of many shards wait.
type stalling struct {
	sweeping
	began chan time.Time
}

func (f *stalling) FenceMany(ctx context.Context, cluster string, tokens map[uint32]uint64) ([]uint32, error) {
	if len(tokens) > 1 {
		f.began <- time.Now()
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return f.sweeping.FenceMany(ctx, cluster, tokens)
}

// U18: 1 A's sweep is under way. 2 B relies on it, and fills v1. 3 The sweep fails, and W commits v2.
func TestSchedule_U18_OneClientSweepsAndEachFencesItsOwnLease(t *testing.T) {
	fencer := &stalling{began: make(chan time.Time, 8)}
	first, connect := afterCrash(t, fencer)
	second := connect()
	load := func(context.Context, string) (client.Value, error) { return client.Value{}, nil }
	turnEnds := time.Now().Add(time.Second)                      // or later
	go func() { _, _ = first.Get(t.Context(), keys[0], load) }() // it ends with the test
	<-fencer.began

	value, err := second.Get(t.Context(), keys[1], load)
	require.NoError(t, err)
	if len(fencer.began) > 0 {
		require.True(t, (<-fencer.began).After(turnEnds), "the second client has swept during the first one's turn")
		t.Skip("the machine is too slow for this schedule")
	}
	require.True(t, value.Cached)
	require.Positive(t, fencer.rows[1])
	require.Zero(t, fencer.rows[2])
}
