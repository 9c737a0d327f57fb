package command

import (
	"context"

	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/server/internal/stats"
	"github.com/leasecache/leasecache/server/owner"
	"github.com/leasecache/leasecache/server/route"
	"github.com/leasecache/leasecache/shard"
)

// The way of a get, from its keys to the bytes of its reply. gets, gat, gats and lease-get take it too. If a key is quarantined or in
// doubt, it is a miss.

// get replies to the keys of a get from e.next on. It returns false if the batch is full before the last key, or if a value must come
// from disk.
func (e *executor) get() bool {
	req := e.parser.Request()
	e.resume = false
	if e.next == 0 && len(req.Keys) > 1 && !e.conn.Routes.Alone() && e.node.Forwarder.NamesDurable(req) {
		e.getFromOwners(req, req.Keys) // no part of its reply leaves before all waits are over
		return true
	}
	spread := !e.conn.Routes.Alone() && route.PlainRead(req) // other nodes may own some keys
	for prepared := e.next; e.next < len(req.Keys); {
		if len(e.out) >= e.batchBytes || e.conn.Waiting > 0 && e.conn.NoRoom() || e.room.scarce && e.lacksRoom(req.Keys[e.next]) {
			e.resume = true
			return false
		}
		if left := len(req.Keys) - e.next; e.next >= prepared && left > 1 && !e.room.scarce {
			prepared = e.next + min(left, owner.PrefetchKeys)
			e.next += e.prepareKeys(req, req.Keys[e.next:prepared], spread)
			continue
		}
		if key := req.Keys[e.next]; !spread || !e.readElsewhere(req, key) {
			if err := e.getKey(req, key); err != nil && !e.getFailed(req, err) {
				return !e.resume
			}
		}
		e.next++
	}
	e.out = append(e.out, protocol.LineEnd...)
	return true
}

// getFailed handles the error of the key e.next, and reports whether get goes on with the next key. If not, the connection pauses
// for the disk, with e.resume set, or the rest of the reply is taken care of.
func (e *executor) getFailed(req *protocol.Request, err error) (goOn bool) {
	keys := req.Keys[e.next:]
	for err == owner.ErrOnDisk && e.promote(keys...) {
		if e.room.scarce && e.lacksRoom(keys[0]) {
			e.resume = true
			return false
		}
		err = e.getKey(req, keys[0])
	}
	if err == nil || e.readLater(req, keys[0], err) {
		return true
	}
	switch e.resume = e.disk.started || e.pauseForCompaction(err) || e.waitsForDisk(keys, err); {
	case e.resume:
	case len(req.Keys) > 1 && e.forwards(err):
		e.getFromOwners(req, keys)
	case len(req.Keys) > 1 && e.peerResult == nil && e.node.Forwarder.NamesDurable(req) && e.node.Forwarder.NotOwner(err):
		e.getFromOwners(req, keys) // this node has no map yet
	default:
		e.failAfter(req, e.next, err)
	}
	return false
}

// getFromOwners answers the last keys of a gat, gats, lease-get or ll, of which another node owns the first, and
// lists with durable keys.
func (e *executor) getFromOwners(req *protocol.Request, keys [][]byte) {
	if e.node.Budget.Spent() {
		e.rejectOverload(req)
		return
	}
	g := e.conn.BeginMultiGet(req, keys, func(key []byte) error {
		err := e.getKey(req, key)
		if err == owner.ErrOnDisk && e.disk.fetch.Promote(e.at.Now, key) {
			err = e.getKey(req, key)
		}
		return err
	})
	e.later(func(context.Context, *owner.Caller) []byte { return g.Finish() }, g.Deliver)
}

// prepareKeys prefetches the memory of some keys. In the usual case it also replies to the hits at their beginning, all at once, and
// returns their number.
func (e *executor) prepareKeys(req *protocol.Request, keys [][]byte, spread bool) (hits int) {
	switch {
	case spread:
		e.prefetchOwn(keys)
	case e.watched.kinds != 0 || e.node.Stats.Prefixes.On():
		e.owner.Prefetch(keys)
	case req.Verb == protocol.VerbGet:
		hits = e.owner.PlainHits(e.at.Now, keys, &e.viewer)
	case req.Verb.ListsLeases():
		hits = e.owner.PlainLeaseHits(e.at.Now, keys, req.Sign, &e.viewer)
	default:
		e.owner.Prefetch(keys)
	}
	if hits > 0 {
		e.tally.Add(req.Verb, stats.Hit, hits)
	}
	return hits
}

// prefetchOwn prefetches those of some keys that this node owns.
func (e *executor) prefetchOwn(keys [][]byte) {
	var list [owner.PrefetchKeys][]byte
	own := list[:0]
	for _, key := range keys {
		if e.conn.Routes.Other(shard.Hash(key)) == nil {
			own = append(own, key)
		}
	}
	e.owner.Prefetch(own)
}

// getKey replies to one key, and counts it.
func (e *executor) getKey(req *protocol.Request, key []byte) error {
	e.lookForWatchers(key)
	var found bool
	var err error
	switch req.Verb {
	case protocol.VerbLeaseGet, protocol.VerbLL:
		found, err = e.leaseGetMcrouter(key, req.Sign)
	case protocol.VerbGat, protocol.VerbGats:
		found, err = e.getAndTouch(req, key)
	default:
		found, err = e.getOne(key, req.Verb == protocol.VerbGets)
	}
	if err != nil {
		return err
	}
	if !req.Verb.ListsLeases() {
		e.node.Stats.Prefixes.Get(key, found)
	}
	if found {
		e.count(req.Verb, stats.Hit)
	} else {
		e.count(req.Verb, stats.Miss)
	}
	e.notifyRead(key)
	return nil
}

// getOne reads one key. It reuses e.viewer, so that a get allocates nothing.
func (e *executor) getOne(key []byte, cas bool) (found bool, err error) {
	e.viewer.key, e.viewer.cas = key, cas
	hash := shard.Hash(key)
	if !cas && e.owner.PlainHit(e.at.Now, hash, key, &e.viewer) {
		return true, nil
	}
	return e.owner.Get(e.at.Now, hash, key, &e.viewer)
}

// getAndTouch executes gat for one key.
func (e *executor) getAndTouch(req *protocol.Request, key []byte) (found bool, err error) {
	e.viewer.key, e.viewer.cas = key, req.Verb == protocol.VerbGats
	return e.owner.GetAndTouch(e.at.Now, shard.Hash(key), key, e.at.Expiry(req.Exptime), &e.viewer)
}

// viewer composes the reply to a hit, under the bucket's lock.
type viewer struct {
	executor *executor
	key      []byte
	cas      bool
}

var _ owner.Viewer = (*viewer)(nil)

func (v *viewer) View(it *lease.Item) {
	e := v.executor
	e.prepareHit(it.Value)
	if v.cas {
		e.out = protocol.AppendValueCAS(e.out, v.key, it.Flags, it.Value, it.Shown())
	} else {
		e.out = protocol.AppendValue(e.out, v.key, it.Flags, it.Value)
	}
}

func (v *viewer) ViewValue(flags uint32, value []byte) {
	e := v.executor
	e.prepareHit(value)
	e.out = protocol.AppendValue(e.out, v.key, flags, value)
}

func (v *viewer) ViewHit(key []byte, flags uint32, value []byte) (more bool) {
	e := v.executor
	e.prepareHit(value)
	e.out = protocol.AppendValue(e.out, key, flags, value)
	return len(e.out) < e.batchBytes
}
