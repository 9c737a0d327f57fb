package server

import (
	"context"
	"fmt"
	"math"
	"strconv"
	"sync"
	"time"

	"github.com/leasecache/leasecache/internal/nap"
	"github.com/leasecache/leasecache/server/route"
	"github.com/leasecache/leasecache/shard"
)

// Undone is a shard whose owner has not confirmed an epoch.
type Undone struct {
	Shard shard.ID
	Node  string // the owner, or "" if there is none
	Err   error
}

// epochCheckers is the number of shards of one owner that are checked at the same time. Each
// owner has its own checkers, so that one that does not reply does not delay the others.
const epochCheckers = 16

// Settled waits until the owner of each shard serves it at the given epoch or a later one, and
// so neither it nor a client has values from before. Shards with epoch 0 are not checked. Settled returns the shards
// that are not confirmed when ctx ends.
//
// The token of an invalidation confirms the epoch. The agreed log alone does not:
//
//	1 The entry with the new epoch is agreed on. 2 The owner has not applied it yet, and
//	answers a read with a value of the epoch before.
func (s *Server) Settled(ctx context.Context, epochs []shard.Epoch) []Undone {
	keys := probeKeys(uint32(len(epochs)))
	byNode := make(map[string][]shard.ID)
	for i, e := range epochs {
		if e != 0 {
			_, node := s.OwnerOf(keys[i])
			byNode[node] = append(byNode[node], shard.ID(i))
		}
	}
	failed := make([]error, len(epochs))
	var all sync.WaitGroup
	for _, ids := range byNode {
		work := make(chan shard.ID, len(ids))
		for _, id := range ids {
			work <- id
		}
		close(work)
		for range min(epochCheckers, len(ids)) {
			all.Go(func() {
				for id := range work {
					failed[id] = s.awaitEpoch(ctx, keys[id], epochs[id])
				}
			})
		}
	}
	all.Wait()
	time.Sleep(shard.NearWait) // clients may still have copies from the former epochs
	var undone []Undone
	for i, err := range failed {
		if err != nil {
			_, node := s.OwnerOf(keys[i])
			undone = append(undone, Undone{shard.ID(i), node, err})
		}
	}
	return undone
}

func (s *Server) awaitEpoch(ctx context.Context, key []byte, e shard.Epoch) error {
	var last error
	for retries := (route.Retry{Persistent: true}); ctx.Err() == nil; {
		token, err := s.Invalidate(ctx, key)
		switch {
		case err == nil && shard.Epoch(token.Epoch()) >= e:
			return nil
		case err == nil:
			err = fmt.Errorf("its owner still serves epoch %d, not the agreed epoch %d", token.Epoch(), e)
		}
		last = err
		pause, _ := retries.Next(math.MaxInt64, false) // only the context ends the attempts
		_ = nap.Sleep(ctx, pause)
	}
	if last == nil {
		last = ctx.Err()
	}
	return last
}

// probeKeys returns a key for each shard, with a prefix that no client uses.
func probeKeys(shards uint32) [][]byte {
	keys := make([][]byte, shards)
	for i, left := uint64(0), shards; left > 0; i++ {
		key := strconv.AppendUint([]byte("leasecache:flush:"), i, 10)
		if id := shard.Of(key, shards); keys[id] == nil {
			keys[id] = key
			left--
		}
	}
	return keys
}
