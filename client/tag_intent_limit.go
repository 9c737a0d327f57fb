package client

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

// tagRoom is what one call of Update knows about the room for its intents on tags. The room does not come back by itself:
//
//	1: W opens an intent on a tag in every shard, and dies. 2: readers fence the shards that have values with the tag. The
//	others keep the doubt. 3: the same happens with 15 other tags. 4: those shards reject every intent on a tag.
//
// So the writer that is rejected fences all shards. The reply does not say whether the intents are in doubt or open, and a fence
// makes open ones retry, so the writer first waits a moment for them to end.
type tagRoom struct {
	mayFence bool // the client has a Fencer, fences can help, and this call has not raised them yet
	full     bool // a shard had no room in the last attempt
}

const (
	maxTagIntents = 16          // in a shard, by the protocol
	tagRoomWait   = time.Second // the longest wait for open intents to end before the fences are raised

	shardsPerRound = 64 // are fenced and reported together
	fencesAtOnce   = 4  // each takes a connection of the database

	// allShards is no shard. Calls that want to fence all of them share the work under this number.
	allShards = math.MaxUint32
)

// isTagsFull reports whether a server has rejected an intent on a tag because a shard has no room.
func isTagsFull(err error) bool {
	se, ok := errors.AsType[*ServerError](err)
	return ok && strings.Contains(se.Message, "too many write intents on tags")
}

// tagsFullRemedy is the end of the error of an update with so many tags that found no room.
func (c *Client) tagsFullRemedy(tags int) string {
	switch {
	case tags > maxTagIntents:
		return fmt.Sprintf("an update can have at most %d tags", maxTagIntents)
	case c.o.Fencer == nil:
		return "if writers by tag have died, run `leasectl fence run --all`, or set Options.Fencer so that the client raises the fences itself"
	}
	return "retry when other writes by tag have ended"
}

// fenceAllShards ends all doubts of the cluster, those of tags among them. If it is interrupted, the next call goes on at the
// same shard, so that callers with short deadlines get through all shards too.
func (c *Client) fenceAllShards(ctx context.Context, tag string) error {
	info, err := c.Cluster(ctx)
	if err != nil {
		return err
	}
	// A fence in another database would end doubts whose writers can still commit.
	if err := c.checkDatabase(ctx, &info); err != nil {
		return err
	}
	return c.fences.raise(ctx, fencedShard{cluster: info.ID, shard: allShards}, 1, func(uint64) error {
		c.o.Logger.Warn("leasecache: a shard has too many intents on tags; raising the fences of all shards", "tag", tag, "shards", info.Shards)
		keys := c.keyOfEachShard(&info, tag+":fence:") // a user that is limited to a prefix has it in its tags too
		first := c.fences.nextShard.Load() % info.Shards
		for round := range slices.Chunk(slices.Concat(keys[first:], keys[:first]), shardsPerRound) {
			if err := c.fenceShardsOf(ctx, round); err != nil {
				return err
			}
			first = (first + uint32(len(round))) % info.Shards
			c.fences.nextShard.Store(first)
		}
		return nil
	})
}

// fenceShardsOf fences the shards of some keys above all their intents so far, and reports that. It gets the tokens from
// intents that it aborts at once, because every writer has the right to those.
func (c *Client) fenceShardsOf(ctx context.Context, keys []string) error {
	list, _, err := c.beginAll(ctx, keys, IntentOptions{}, nil)
	if err != nil {
		return err
	}
	c.settle(ctx, notCalled, Intents{list: list})
	if err := c.fenceAbove(ctx, list); err != nil {
		return err
	}
	reports := make([]item, len(list))
	for i, in := range list {
		reports[i].req = reportFence(in.Key, in.Token)
	}
	c.doAll(ctx, false, reports, c.o.RequestTimeout, func(on *conn) error {
		info, err := c.clusterOf(ctx, on)
		if err == nil && info.ID != list[0].Cluster {
			err = fmt.Errorf("the server changed from cluster %s to cluster %s", list[0].Cluster, info.ID)
		}
		return err
	})
	for i := range reports {
		it := &reports[i]
		if it.err != nil {
			return it.err
		}
		if err := ackError(it.on, i, &it.rep); err != nil {
			return err
		}
	}
	return nil
}

// fenceAbove raises the fence of each intent's shard to its token. It stops at the first error.
func (c *Client) fenceAbove(ctx context.Context, list []Intent) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var workers sync.WaitGroup
	for part := range slices.Chunk(list, (len(list)+fencesAtOnce-1)/fencesAtOnce) {
		workers.Go(func() {
			for _, in := range part {
				if err := c.raiseFence(ctx, fencedShard{cluster: in.Cluster, shard: in.Shard}, in.Token); err != nil {
					c.stats.fenceErrors.Add(1)
					cancel(err)
					return
				}
			}
		})
	}
	workers.Wait()
	return context.Cause(ctx)
}

// keyOfEachShard returns keys that begin with prefix, by shard.
func (c *Client) keyOfEachShard(info *ClusterInfo, prefix string) []string {
	keys := make([]string, info.Shards)
	for i, missing := 0, len(keys); missing > 0; i++ {
		key := prefix + strconv.Itoa(i)
		if shard := c.shard(info, key); keys[shard] == "" {
			keys[shard] = key
			missing--
		}
	}
	return keys
}
