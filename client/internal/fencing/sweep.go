package fencing

import (
	"context"
	"errors"
	"strconv"
	"time"

	"github.com/leasecache/leasecache/client/internal/conn"
	"github.com/leasecache/leasecache/client/internal/routing"
	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/shard"
)

// sweep ignores an error, because the single fences that follow find its cause.
func (r *Raiser) sweep(ctx context.Context, j *job) {
	cluster := j.first.Cluster
	if _, err := r.config.Many(ctx, cluster.ID, nil); errors.Is(err, errors.ErrUnsupported) {
		r.onlySingly.Store(true)
		return
	}
	neighbours := r.lookAround(j.first)
	r.begin(j)
	ctx, cancel := context.WithTimeout(ctx, j.length)
	defer cancel()
	for _, n := range neighbours {
		if n.inDoubt && j.tokens[n.shard] == 0 {
			j.tokens[n.shard] = n.epoch.Base() // a higher token would also reject the writers of the new owner
			j.keys[n.shard] = n.key
		}
	}
	raised, err := r.config.Many(ctx, cluster.ID, j.tokens)
	if err != nil {
		return
	}
	j.raised = raised
	for _, n := range neighbours {
		r.swept.Store(target{cluster, n.shard}, n.epoch)
	}
}

// neighbour is a shard with the same owner as a lease.
type neighbour struct {
	shard   uint32
	epoch   shard.Epoch
	key     string
	inDoubt bool
}

// lookAround finds the doubts of the neighbours, once in each of their epochs.
func (r *Raiser) lookAround(need Need) (found []neighbour) {
	own := r.shardOf(need.Cluster, need.Key)
	if r.wasSwept(target{need.Cluster, own}, shard.EpochOf(need.Token)) {
		return nil
	}
	// The readers of all nodes wait meanwhile. A deadline in the context would make the router blame this node.
	ctx, cancel := context.WithCancel(r.config.Router.Context())
	defer cancel()
	defer time.AfterFunc(r.config.RequestTimeout/4, cancel).Stop()
	m := r.config.Router.MapAt(ctx, need.On)
	if m == nil {
		return nil
	}
	// A user that may read the lease's key may also read longer ones.
	const maxPrefix = 100
	prefix := need.Key[:min(len(need.Key), maxPrefix)] + ":fence:"
	var asked []neighbour
	var peeks []routing.Item
	for id, key := range KeyOfEachShard(r.config.Namespace, prefix, m.Shards) {
		n := neighbour{shard: uint32(id), epoch: m.Epochs[id], key: key}
		if m.Owners[id] == m.Owners[own] && !r.wasSwept(target{need.Cluster, n.shard}, n.epoch) {
			asked = append(asked, n)
			peeks = append(peeks, routing.Item{Request: &protocol.Request{Verb: protocol.VerbLG, Key: []byte(key), Peek: true}})
		}
	}
	r.config.Router.DoAll(ctx, routing.ReadLane, peeks, r.config.RequestTimeout, nil)
	for i, n := range asked {
		reply := &peeks[i].Reply
		if peeks[i].Err == nil && !reply.Code.Failed() {
			n.inDoubt = reply.Code == protocol.CodeQU && reply.X
			found = append(found, n)
		}
	}
	return found
}

func (r *Raiser) wasSwept(at target, epoch shard.Epoch) bool {
	last, ok := r.swept.Load(at)
	return ok && last.(shard.Epoch) >= epoch
}

// KeyOfEachShard returns keys that begin with prefix, by shard.
func KeyOfEachShard(namespace conn.Namespace, prefix string, shards uint32) []string {
	keys := make([]string, shards)
	for i, missing := 0, len(keys); missing > 0; i++ {
		key := prefix + strconv.Itoa(i)
		id := namespace.Shard([]byte(key), shards)
		if keys[id] == "" {
			keys[id] = key
			missing--
		}
	}
	return keys
}
