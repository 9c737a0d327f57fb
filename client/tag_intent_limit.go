package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/leasecache/leasecache/protocol"
)

// tagRoom is what one call of Update knows about the room for its intents on tags. The room does not come back by itself:
//
//	1: W opens an intent on a tag in every shard, and dies. 2: readers fence the shards that have values with the tag. The
//	others keep the doubt. 3: the same happens with 15 other tags. 4: those shards reject every intent on a tag.
//
// So a writer that doubts leave too little room fences all shards. It does not if it only has to wait for live writers: a fence
// would wait for their transactions too, and hold up all other writers of the shard meanwhile.
type tagRoom struct {
	mayFence    bool // the client has a Fencer, fences can help, and this call has not raised them yet
	needsFences bool // by the last attempt
}

const (
	shardsPerRound = 64 // are fenced and reported together
	fencesAtOnce   = 4  // each takes a connection of the database

	// allShards is no shard. Calls that want to fence all of them share the work under this number.
	allShards = math.MaxUint32
)

// fullShard has the intents on tags of a shard that has no room for another. An older server does not tell them, so both are 0.
type fullShard struct{ open, inDoubt int }

// fullShardOf returns nil unless a server has rejected an intent on a tag for lack of room.
func fullShardOf(err error) *fullShard {
	se, ok := errors.AsType[*ServerError](err)
	if !ok || !strings.Contains(se.Message, "too many write intents on tags") {
		return nil
	}
	full := new(fullShard)
	_, numbers, _ := strings.Cut(se.Message, " (")
	_, _ = fmt.Sscanf(numbers, "%d open, %d in doubt", &full.open, &full.inDoubt)
	return full
}

// needsFence reports whether to fence now for the intents of an update, of which some are open. A patient writer lets live
// writers finish first.
func (f fullShard) needsFence(list []tagIntent, patient bool) bool {
	if f == (fullShard{}) {
		return !patient
	}
	others := f.open
	for _, in := range list {
		if in.tokens != nil {
			others--
		}
	}
	return f.inDoubt > 0 && f.open < len(list) && (others <= 0 || !patient)
}

// awaitTags is beginTags that waits for room. It leaves half of the intents' time for the write. It holds no intents while
// it waits, because two writers could each hold what the other one needs.
func (c *Client) awaitTags(ctx context.Context, tags []string, length time.Duration, room *tagRoom) ([]tagIntent, error) {
	ctx, cancel := context.WithTimeout(ctx, length/2)
	defer cancel()
	end, _ := ctx.Deadline()
	patientUntil := end.Add(-time.Until(end) / 2)
	var noRoom error
	for pause := minBackoff; ; pause = min(2*pause, time.Second) {
		list, full, err := c.beginTags(ctx, tags, length)
		if full == nil {
			return list, keepCause(err, noRoom)
		}
		noRoom = fmt.Errorf("%w; %s", err, c.tagsFullRemedy(len(tags)))
		c.endTags(ctx, protocol.VerbLA, list)
		room.needsFences = room.mayFence && full.needsFence(list, time.Now().Before(patientUntil))
		if room.needsFences || len(tags) > protocol.MaxTagIntents || !sleep(ctx, jitter(max(minBackoff, min(pause, time.Until(end)/2)))) {
			return nil, noRoom
		}
	}
}

// tagsFullRemedy is the end of the error of an update with so many tags that found no room.
func (c *Client) tagsFullRemedy(tags int) string {
	switch {
	case tags > protocol.MaxTagIntents:
		return fmt.Sprintf("an update can have at most %d tags", protocol.MaxTagIntents)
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
		next := &c.fences.nextShard
		for round := range slices.Chunk(keys[min(next.Load(), info.Shards):], shardsPerRound) {
			done, err := c.fenceShardsOf(ctx, round)
			if next.Add(uint32(done)); err != nil {
				return err
			}
		}
		next.Store(0)
		return nil
	})
}

// fenceShardsOf fences the shards of some keys above all their intents so far, and reports that. It gets the tokens from
// intents that it aborts at once, because every writer has the right to those.
//
// done is the number of keys at the beginning whose shards are fenced and reported, also after an error.
func (c *Client) fenceShardsOf(ctx context.Context, keys []string) (done int, err error) {
	list, _, err := c.beginAll(ctx, keys, IntentOptions{}, nil)
	if err != nil {
		return 0, err
	}
	c.settle(ctx, notCalled, Intents{list: list})
	done, err = c.fenceAbove(ctx, list)
	if reportErr := c.reportFences(ctx, list[:done]); reportErr != nil {
		return 0, cmp.Or(err, reportErr)
	}
	return done, err
}

// reportFences reports the fences at the tokens of some intents, even if the caller's time is over.
func (c *Client) reportFences(ctx context.Context, list []Intent) error {
	ctx, cancel := c.settleContext(ctx)
	defer cancel()
	reports := make([]item, len(list))
	for i, in := range list {
		reports[i].req = reportFence(in.Key, in.Token)
	}
	c.doAll(ctx, writeLane, reports, c.o.RequestTimeout, func(on *conn) error {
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

// fenceAbove raises the fence of each intent's shard to its token, in their order. It stops at the first error, and returns how
// many at the beginning of the list are raised.
func (c *Client) fenceAbove(ctx context.Context, list []Intent) (done int, err error) {
	for group := range slices.Chunk(list, fencesAtOnce) {
		errs := make([]error, len(group))
		var workers sync.WaitGroup
		for i, in := range group {
			workers.Go(func() { errs[i] = c.raiseFence(ctx, fencedShard{cluster: in.Cluster, shard: in.Shard}, in.Token) })
		}
		workers.Wait()
		for _, err := range errs {
			if err != nil {
				c.stats.fenceErrors.Add(1)
				return done, err
			}
			done++
		}
	}
	return done, nil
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
