package db

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/leasecache/leasecache/cmd/leasectl/internal/cli"
	"github.com/leasecache/leasecache/cmd/leasectl/internal/database"
	"github.com/leasecache/leasecache/server/admin/api"
	"github.com/leasecache/leasecache/shard"
)

// fenced is a shard whose fence was raised and reported to its owner.
type fenced struct {
	shard shard.ID
	token api.Token
}

// fenceRound fences everything that is in doubt, or only the shards of some keys. A failure leaves its shard in doubt and does not
// stop the others. unreachable names the nodes without a reachable admin port; err joins all other failures.
func fenceRound(ctx context.Context, o *cli.Options, src *database.Source, keys [][]byte) (done []fenced, unreachable, err error) {
	ports, err := o.AdminPorts(ctx)
	if err != nil {
		return nil, nil, err
	}
	var failed []error
	for _, port := range ports {
		node, err := o.At(port)
		if err != nil {
			unreachable = errors.Join(unreachable, err)
			continue
		}
		some, err := fenceNode(ctx, node, src, keys)
		done = append(done, some...)
		if err != nil {
			failed = append(failed, err)
		}
		if ctx.Err() != nil {
			break
		}
	}
	return done, unreachable, errors.Join(failed...)
}

// fenceNode fences what one node has in doubt.
func fenceNode(ctx context.Context, o *cli.Options, src *database.Source, keys [][]byte) (done []fenced, err error) {
	var d api.Doubts
	if _, err := o.Request(ctx, http.MethodGet, api.PathDoubts, url.Values{"limit": {strconv.Itoa(api.MaxLimit)}}, nil, &d); err != nil {
		return nil, err
	}
	if d.Cluster == "" || d.ShardCount == 0 {
		return nil, fmt.Errorf("%s did not report its cluster id: --server must be the admin port of a leasecached of this version", o.Server)
	}
	return fenceShards(ctx, o, src, d.Cluster, fenceTokens(&d, keys))
}

// fencesAtOnce is how many shards are fenced at the same time. Each waits for the disk of the database, which can commit many
// transactions together, and perhaps for a writer.
const fencesAtOnce = 16

// fenceShards fences the shards of a node.
func fenceShards(ctx context.Context, o *cli.Options, src *database.Source, cluster string, tokens map[shard.ID]api.Token) (done []fenced, err error) {
	if len(tokens) == 0 {
		return nil, nil
	}
	workers := min(fencesAtOnce, len(tokens))
	defer src.KeepConnections(2 * workers)() // fences use half of a pool
	var rows map[shard.ID]uint64
	if len(tokens) > workers {
		rows = src.Tokens(ctx, cluster)
	}
	swept := sweep(ctx, src, cluster, tokens)
	var mu sync.Mutex // guards ids, done and failed
	var failed []error
	ids := slices.Sorted(maps.Keys(swept)) // their reports must not wait behind the fences of stuck writers
	for _, id := range slices.Sorted(maps.Keys(tokens)) {
		if !swept[id] {
			ids = append(ids, id)
		}
	}
	next := func() (id shard.ID, ok bool) {
		mu.Lock()
		defer mu.Unlock()
		if len(ids) == 0 || ctx.Err() != nil || len(failed) >= maxFailures {
			return 0, false
		}
		id, ids = ids[0], ids[1:]
		return id, true
	}
	var working sync.WaitGroup
	for range workers {
		working.Go(func() {
			for id, ok := next(); ok; id, ok = next() {
				token, err := fenceShard(ctx, o, src, cluster, id, tokens[id], swept[id], rows)
				mu.Lock()
				if err != nil {
					failed = append(failed, err)
				} else {
					done = append(done, fenced{id, token})
				}
				mu.Unlock()
			}
		})
	}
	working.Wait()
	slices.SortFunc(done, func(a, b fenced) int { return cmp.Compare(a.shard, b.shard) })
	return done, errors.Join(failed[:min(len(failed), maxFailures)]...)
}

// sweep raises the rows without a writer in one transaction, if the database can do that. It returns their shards.
func sweep(ctx context.Context, src *database.Source, cluster string, tokens map[shard.ID]api.Token) map[shard.ID]bool {
	ctx, cancel := context.WithTimeout(ctx, shardTimeout)
	defer cancel()
	wanted := make(map[uint32]uint64, len(tokens))
	for id, token := range tokens {
		wanted[uint32(id)] = uint64(token)
	}
	raised, _ := src.Fence.FenceMany(ctx, cluster, wanted) // the single fences explain an error
	swept := make(map[shard.ID]bool, len(raised))
	for _, id := range raised {
		swept[shard.ID(id)] = true
	}
	return swept
}

// shardTimeout bounds the work on one shard, because a connection to a lost database may hang.
const shardTimeout = 20 * time.Second

// maxFailures is the number of failures after which a round skips the rest of a node: they would fail for the same reason.
const maxFailures = 3

// fenceTokens computes the token at which to fence each shard: above every expired intent of its keys, and at its own doubt. A higher
// fence would make writers with older tokens start again.
func fenceTokens(d *api.Doubts, keys [][]byte) map[shard.ID]api.Token {
	wanted := make(map[shard.ID]bool)
	for _, key := range keys {
		wanted[shard.Of(key, d.ShardCount)] = true
	}
	tokens := make(map[shard.ID]api.Token)
	add := func(id shard.ID, token api.Token) {
		if len(keys) == 0 || wanted[id] {
			tokens[id] = max(tokens[id], token)
		}
	}
	for _, s := range d.Shards {
		add(shard.ID(s.Shard), s.Below)
	}
	for _, k := range d.Keys {
		for _, t := range k.Tokens {
			add(shard.ID(k.Shard), t+1)
		}
	}
	return tokens
}

// fenceShard raises the row in the database, unless it was swept. After the commit it reports the fence to the owner. rows may hold the tokens that
// were read earlier. A row that was lower than token then need not be read again.
//
// The row may already be higher. Another recoverer may have raised it, which does not matter. Or an earlier cluster with the
// same id has left it. Then fenceShard reports the row's own token, so that the owner raises its epoch above it, or rejects a token that
// is impossibly high.
func fenceShard(ctx context.Context, o *cli.Options, src *database.Source, cluster string, id shard.ID, token api.Token, swept bool, rows map[shard.ID]uint64) (api.Token, error) {
	ctx, cancel := context.WithTimeout(ctx, shardTimeout)
	defer cancel()
	if !swept {
		if err := src.Raise(ctx, cluster, id, uint64(token)); err != nil {
			return 0, err
		}
	}
	if before, ok := rows[id]; !ok || before > uint64(token) {
		row, err := src.Token(ctx, cluster, id)
		if err != nil {
			return 0, err
		}
		if r := api.Token(row); r.Epoch() > token.Epoch() {
			token = r
		}
	}
	var done api.Done
	if _, err := o.Request(ctx, http.MethodPost, api.PathFence, nil, api.FenceRequest{Cluster: cluster, Shard: uint32(id), Token: token}, &done); err != nil {
		return 0, err
	}
	if !done.OK {
		return 0, o.Unconfirmed(fmt.Sprintf("fence of shard %d", id))
	}
	return token, nil
}
