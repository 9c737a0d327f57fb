package fencing

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/leasecache/leasecache/client/internal/conn"
	"github.com/leasecache/leasecache/client/internal/routing"
	"github.com/leasecache/leasecache/client/internal/warning"
)

const (
	shardsPerRound = 64
	// longestWriter is how long such a fence may wait for a live writer. No intent lasts longer.
	longestWriter = time.Minute
)

// RaiseAll ends all doubts of the cluster, those of tags among them, for a writer of a tag. The work outlives its caller, and
// after an error the next call does only the rest. If an earlier call has begun it, resumed is true: its shards may have new
// doubts.
func (f *Fences) RaiseAll(ctx context.Context, tag string) (resumed bool, _ error) {
	cluster, err := f.config.Router.Cluster(ctx)
	if err != nil {
		return false, err
	}
	// A fence in another database would end doubts whose writers can still commit.
	if _, err := f.checkDatabase(ctx, cluster); err != nil {
		return false, err
	}
	all := target{cluster, allShards}
	f.mu.Lock()
	resumed = f.last[all] != nil || len(f.unfenced) > 0
	f.mu.Unlock()
	j := f.join(ctx, all, need{cluster: cluster, key: tag}, f.fenceAll) // it never counts as begun, so all callers share it
	select {
	case <-j.done:
		return resumed, j.err
	case <-ctx.Done():
		return resumed, ctx.Err()
	}
}

func (f *Fences) fenceAll(ctx context.Context, j *job) {
	cluster, tag := j.first.cluster, j.first.key
	f.config.Logger.Warn("leasecache: a shard has too many intents on tags; raising the fences of all shards",
		"tag", warning.WithoutID(tag), "shards", cluster.Shards)
	f.mu.Lock()
	keys := f.unfenced
	f.mu.Unlock()
	if len(keys) == 0 {
		// A user that is limited to a prefix has it in its tags too.
		keys = KeyOfEachShard(f.config.Namespace, tag+":fence:", cluster.Shards)
	}
	for j.err = nil; len(keys) > 0 && j.err == nil; {
		round := min(len(keys), shardsPerRound)
		var failed []string
		failed, j.err = f.fenceShardsOf(ctx, cluster, keys[:round])
		keys = slices.Concat(failed, keys[round:])
	}
	f.mu.Lock()
	f.unfenced = keys
	f.mu.Unlock()
}

// fenceShardsOf fences the shards of some keys above all their intents so far, and waits for the reports. It returns the keys for
// which that has failed.
func (f *Fences) fenceShardsOf(ctx context.Context, cluster conn.Cluster, keys []string) (failed []string, err error) {
	tokens, of, err := f.config.Tokens(ctx, keys)
	if err == nil && of != cluster.ID {
		err = routing.ErrOtherCluster
	}
	if err != nil {
		return keys, err
	}
	errs := make([]error, len(keys))
	var all sync.WaitGroup
	for i, key := range keys {
		all.Go(func() {
			errs[i] = f.raiseAndReport(ctx, need{cluster: cluster, key: key, token: tokens[i], length: longestWriter})
		})
	}
	all.Wait()
	for i, key := range keys {
		if errs[i] != nil {
			failed = append(failed, key)
		}
	}
	return failed, cmp.Or(errs...)
}

func (f *Fences) raiseAndReport(ctx context.Context, wanted need) error {
	by, err := f.raise(ctx, wanted, routing.Unlimited, routing.Unlimited)
	if err != nil {
		return err
	}
	<-by.reported
	return by.reportErr
}
