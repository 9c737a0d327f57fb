package client

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/leasecache/leasecache/client/internal/conn"
	"github.com/leasecache/leasecache/client/internal/hook"
	"github.com/leasecache/leasecache/client/internal/routing"
	"github.com/leasecache/leasecache/protocol"
)

// A client with a Fencer ends the doubt of a shard before it stores a plain value there, because the fence flushes the shard:
//
//	1: a takeover leaves a doubt. 2: carts are stored. 3: minutes later a miss raises the fence, and the carts vanish.
//
// Looking for a doubt costs a round trip, so the client remembers the shards that had none. It looks again after a new map or
// a new connection, and while the owner is in trouble. A new epoch without those signs shows in the version of the stored value.

// clearShards has the shards that were not in doubt.
type clearShards struct {
	mu      sync.Mutex
	byShard map[uint32]clearShard
}

type clearShard struct {
	changes uint64 // Router.Changes before the look
	epoch   uint64 // of the versions since then; 0 until one was stored
}

func (s *clearShards) get(shard uint32) (clearShard, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	found, ok := s.byShard[shard]
	return found, ok
}

func (s *clearShards) set(shard uint32, to clearShard) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byShard == nil {
		s.byShard = make(map[uint32]clearShard)
	}
	s.byShard[shard] = to
}

func (s *clearShards) forget(shard uint32) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.byShard, shard)
}

var errStaysInDoubt = fmt.Errorf("%w: the key's shard is in doubt, and the client cannot raise the fence, which would remove the value later",
	ErrUnavailable)

// storeOutsideDoubt is sendPlain for a request that stores.
func (c *Client) storeOutsideDoubt(ctx context.Context, r *protocol.Request) (conn.Reply, error) {
	key := string(r.Key)
	info := (*ClusterInfo)(c.router.LastCluster())
	if info == nil {
		found, err := c.Cluster(ctx)
		if err != nil {
			return conn.Reply{}, err
		}
		info = &found
	}
	shard, changes := c.shard(info, key), c.router.Changes()
	known, ok := c.clear.get(shard)
	if !ok || known.changes != changes || c.router.Owner(r.Key).InTrouble {
		if err := c.endShardDoubt(ctx, info, key); err != nil {
			return conn.Reply{}, err
		}
		known = clearShard{changes: changes}
		c.clear.set(shard, known)
	}
	rep, err := c.sendPlain(ctx, r)
	epoch := rep.Version >> 40
	switch {
	case err != nil:
		c.clear.forget(shard)
	case epoch == 0, epoch == known.epoch:
	case known.epoch == 0:
		c.clear.set(shard, clearShard{changes, epoch})
	default:
		c.clear.forget(shard)
		return c.confirmStored(ctx, r, rep)
	}
	return rep, err
}

// confirmStored follows a store in an unexpected epoch. If the shard is in doubt, the fence will certainly remove that value, so
// repeating the request does not apply it twice.
func (c *Client) confirmStored(ctx context.Context, r *protocol.Request, stored conn.Reply) (conn.Reply, error) {
	found, err := c.peekState(ctx, string(r.Key))
	switch {
	case err != nil:
		return conn.Reply{}, fmt.Errorf("%w: %w", hook.ErrOutcomeUnknown, err)
	case found.InDoubt:
		return c.storeOutsideDoubt(ctx, r)
	case found.Status == Empty:
		return conn.Reply{}, fmt.Errorf("%w: the value was stored, but a fence may have removed it", hook.ErrOutcomeUnknown)
	}
	return stored, nil
}

// peekState is Peek without the value.
func (c *Client) peekState(ctx context.Context, key string) (LeaseResult, error) {
	r := protocol.Request{Verb: protocol.VerbLG, Key: []byte(key), Peek: true}
	rep, on, err := c.router.Do(ctx, routing.StoreLane, &r, c.o.RequestTimeout, nil)
	switch {
	case err != nil:
		return LeaseResult{}, err
	case rep.Code == protocol.CodeHD:
		return LeaseResult{Status: Hit}, nil
	}
	return leaseResult(on, key, &rep, time.Time{})
}

// endShardDoubt returns nil if the shard of a key is not in doubt, or no longer. Inside a write function, the fence may wait for
// that write's own transaction until its time is up.
func (c *Client) endShardDoubt(ctx context.Context, info *ClusterInfo, key string) error {
	found, err := c.peekState(ctx, key)
	if err != nil || !found.InDoubt {
		return err
	}
	if !c.endDoubt(context.WithValue(ctx, announcementKey{}, nil), c.unusedNeighbour(info, key)) {
		return errStaysInDoubt
	}
	return nil
}

// unusedNeighbour returns a key with the same kind and shard that no id has. The release of a lease on the key itself could remove its value.
func (c *Client) unusedNeighbour(info *ClusterInfo, key string) string {
	prefix, _, _ := strings.Cut(key, ":")
	for shard, n := c.shard(info, key), rand.Uint64(); ; n++ {
		if other := prefix + ":%s" + strconv.FormatUint(n, 36); c.shard(info, other) == shard {
			return other
		}
	}
}
