package fencing

import (
	"context"
	"errors"
	"reflect"
	"strconv"
	"time"

	"github.com/leasecache/leasecache/client/internal/conn"
	"github.com/leasecache/leasecache/client/internal/routing"
	"github.com/leasecache/leasecache/client/internal/typeinfo"
	"github.com/leasecache/leasecache/internal/reserved"
	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/shard"
)

// sweeper is a Fencer that can fence many shards at once, as sqlfence.Fence does.
// It returns the shards that it has fenced, or errors.ErrUnsupported. Without tokens, it asks no database.
type sweeper interface {
	FenceMany(ctx context.Context, cluster string, tokens map[uint32]uint64) ([]uint32, error)
}

// sweeperOf returns the Fencer as a sweeper. It returns nil unless a Fencer can sweep. One that embeds a sweeper and replaces only
// Fence must see each fence.
func sweeperOf(f Fencer) sweeper {
	s, ok := f.(sweeper)
	if !ok {
		return nil
	}
	one := typeinfo.Method(func(t reflect.Type) (reflect.Method, bool) { return t.MethodByName("Fence") })
	many := typeinfo.Method(func(t reflect.Type) (reflect.Method, bool) { return t.MethodByName("FenceMany") })
	if t := reflect.TypeOf(f); len(one.Promotion(t)) < len(many.Promotion(t)) {
		return nil
	}
	return s
}

// sweep ignores an error, because the single fences that follow find its cause.
func (f *Fences) sweep(ctx context.Context, j *job) {
	cluster := j.first.cluster
	if _, err := f.sweeper.FenceMany(ctx, cluster.ID, nil); errors.Is(err, errors.ErrUnsupported) {
		f.onlySingly.Store(true)
		return
	}
	neighbours := f.probeAround(j.first)
	f.begin(j)
	ctx, cancel := context.WithTimeout(ctx, j.length)
	defer cancel()
	for _, n := range neighbours {
		if n.inDoubt && j.tokens[n.shard] == 0 {
			j.tokens[n.shard] = n.epoch.Base() // a higher token would also reject the writers of the new owner
			j.keys[n.shard] = n.key
		}
	}
	raised, err := f.sweeper.FenceMany(ctx, cluster.ID, j.tokens)
	if err != nil {
		return
	}
	j.raised = raised
	f.Raised.Add(uint64(len(raised)))
	for _, n := range neighbours {
		f.swept.Store(target{cluster, n.shard}, n.epoch)
	}
}

// neighbour is a shard with the same owner as a lease.
type neighbour struct {
	shard   uint32
	epoch   shard.Epoch
	key     string
	inDoubt bool
}

// probeAround finds the doubts of the neighbours, once in each of their epochs.
func (f *Fences) probeAround(wanted need) (found []neighbour) {
	own := f.shardOf(wanted.cluster, wanted.key)
	if wanted.on == nil || f.wasSwept(target{wanted.cluster, own}, shard.EpochOf(wanted.token)) {
		return nil
	}
	// The readers of all nodes wait meanwhile. A deadline in the context would make the router blame this node.
	ctx, cancel := context.WithCancel(f.config.Router.Context())
	defer cancel()
	defer time.AfterFunc(f.config.RequestTimeout/4, cancel).Stop()
	if f.anotherSweeps(ctx, wanted.on) {
		return nil
	}
	m := f.config.Router.MapAt(ctx, wanted.on)
	if m == nil {
		return nil
	}
	// A user that may read the lease's key may also read longer ones.
	const maxPrefix = 100
	prefix := wanted.key[:min(len(wanted.key), maxPrefix)] + ":fence:"
	if reserved.NamesDatabase(wanted.key) { // only this very key is open to all users
		prefix = reserved.SweepPrefix
	}
	var asked []neighbour
	var peeks []routing.Item
	for id, key := range KeyOfEachShard(f.config.Namespace, prefix, m.Shards) {
		n := neighbour{shard: uint32(id), epoch: m.Epochs[id], key: key}
		if m.Owners[id] == m.Owners[own] && !f.wasSwept(target{wanted.cluster, n.shard}, n.epoch) {
			asked = append(asked, n)
			peeks = append(peeks, routing.Item{Request: &protocol.Request{Verb: protocol.VerbLG, Key: []byte(key), Peek: true}})
		}
	}
	f.config.Router.DoAll(ctx, routing.ReadLane, peeks, f.config.RequestTimeout, nil)
	for i, n := range asked {
		reply := &peeks[i].Reply
		if peeks[i].Err == nil && !reply.Code.Failed() {
			n.inDoubt = reply.Code == protocol.CodeQU && reply.X
			found = append(found, n)
		}
	}
	return found
}

// sweepTurn is how long the clients leave the neighbours to one of them.
const sweepTurn = time.Second

// anotherSweeps reports whether another client has the turn for the shards of a node. The turn is a lease on a key that nobody
// fills. It says nothing about any fence, so each reader still raises its own.
func (f *Fences) anotherSweeps(ctx context.Context, on *conn.Conn) bool {
	key := reserved.SweepPrefix + on.Addr
	rep, lease, err := f.read(ctx, key, 2*sweepTurn)
	if err == nil && rep.Code == protocol.CodeLE {
		time.AfterFunc(sweepTurn, func() { f.release(f.config.Router.Context(), lease) })
	}
	return err == nil && rep.Code == protocol.CodeWT
}

func (f *Fences) wasSwept(at target, epoch shard.Epoch) bool {
	last, ok := f.swept.Load(at)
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
