package forward

import (
	"container/list"
	"slices"
	"sync"

	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/server/internal/stats"
	"github.com/leasecache/leasecache/server/route"
	"github.com/leasecache/leasecache/shard"
)

// A node remembers the removals that it could not forward, because many clients never repeat a request, or never see its error:
//
//	1 The nodes are cut off from each other, and all keep their values. 2 A client sends `delete k noreply` to A, which cannot reach the owner B.
//	3 The network heals, and B serves the old value until it expires.
//
// repeat.go sends them when the owner can be reached. That is a best effort: readers may be faster, and the list ends with the process.

// Target is what a removal names.
type Target uint8

const (
	noTarget Target = iota
	Key
	Tag
	Prefix // which is empty for all keys
)

// attempt is what a forwarded request removes, whatever else it does.
type attempt struct {
	target Target
	kind   stats.Removal
	sent   int64
}

// attemptOf describes the removal that a failed request leaves owing. It leaves out the requests that depend on the value: add,
// arithmetic, and those that compare a version. Their failure does not make the value old, and it may be a counter or another client's
// lock.
func (c *Conn) attemptOf(req *protocol.Request) attempt {
	past := func(exptime int64) bool { return exptime != 0 && c.at.Expiry(exptime) <= c.at.Now }
	a := attempt{target: Key, kind: stats.FailedDelete, sent: c.at.Now}
	removes := false
	switch req.Verb {
	case protocol.VerbSet, protocol.VerbReplace, protocol.VerbAppend, protocol.VerbPrepend, protocol.VerbMS:
		a.kind = stats.FailedStore
		removes = req.Mode != 'E' && !req.HasCompareCAS
	case protocol.VerbDelete, protocol.VerbLD, protocol.VerbLW, protocol.VerbLC, protocol.VerbLA, protocol.VerbLT:
		removes = true
	case protocol.VerbMD:
		removes = !req.HasCompareCAS
	case protocol.VerbTouch, protocol.VerbGat, protocol.VerbGats:
		removes = past(req.Exptime)
	case protocol.VerbMG:
		removes = req.HasTTL && past(req.TTL)
	case protocol.VerbLP, protocol.VerbFlushAll:
		a.target = Prefix
		removes = req.Exptime <= 0
	}
	// The old value of a durable key is no old copy of a row.
	spared := a.kind == stats.FailedStore || !req.OnTag && (req.Verb == protocol.VerbLW || req.Verb == protocol.VerbLA)
	if !removes || req.Peek || spared && c.node.IsDurable(req.Key) || req.OnlyRows && c.node.MayBeDurable(req.Key) {
		return attempt{}
	}
	if req.OnTag || req.Verb == protocol.VerbLT {
		a.target = Tag
	}
	if a.target != Key {
		a.kind = stats.FailedTagOrFlush
	}
	return a
}

// keepKey remembers a failed request for a key.
func (n *Node) keepKey(a attempt, key []byte) {
	if a.target != noTarget {
		n.keep(&owed{attempt: a, name: string(key), home: shard.Of(key, n.Shards)})
	}
}

// keepMissing remembers a request for all shards that was done only in some.
func (n *Node) keepMissing(a attempt, name string, done route.Shards) {
	if a.target == noTarget {
		return
	}
	missing := route.NewShards(n.Shards)
	for id := range shard.ID(n.Shards) {
		if !done.Has(id) {
			missing.Add(id)
		}
	}
	n.keep(&owed{attempt: a, name: name, missing: missing})
}

func (n *Node) keep(o *owed) {
	if n.undelivered.add(o, n.Budget.Limit()/8, n.Stats) {
		go n.repeatUndelivered()
	}
}

// Undelivered returns how many removals this node still has to repeat.
func (n *Node) Undelivered() int {
	n.undelivered.mu.Lock()
	defer n.undelivered.mu.Unlock()
	return len(n.undelivered.all)
}

// owed is a removal that some shards have not got.
type owed struct {
	attempt
	name    string
	home    shard.ID     // of a key
	missing route.Shards // for the other targets

	place *list.Element // in undelivered.order
}

type owedName struct {
	target Target
	name   string
}

func (o *owed) id() owedName { return owedName{o.target, o.name} }

// size is about the memory that o takes.
func (o *owed) size() int64 { return int64(224 + len(o.name) + len(o.missing)) }

func (o *owed) concerns(shards route.Shards) bool {
	if o.target == Key {
		return shards.Has(o.home)
	}
	return shards.Overlaps(o.missing)
}

func (o *owed) addShardsTo(set route.Shards) {
	if o.target == Key {
		set.Add(o.home)
	}
	set.AddAll(o.missing)
}

// undelivered has the removals that a node owes. If they take too much memory, it forgets the oldest of the least
// important kind. A flush in their place would take the sessions and locks of a healthy owner.
type undelivered struct {
	mu    sync.Mutex
	all   map[owedName]*owed        // nil unless a goroutine repeats them
	order [stats.Removals]list.List // by kind, the oldest first
	bytes int64
}

// add reports whether the caller has to start the repetitions.
func (u *undelivered) add(o *owed, limit int64, counters *stats.Counters) (first bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	first = u.all == nil
	if first {
		u.all = make(map[owedName]*owed)
	}
	u.merge(o)
	o.place = u.order[o.kind].PushBack(o)
	u.bytes += o.size()
	for kind := range stats.Removals {
		for u.bytes > limit && u.order[kind].Len() > 0 {
			u.remove(u.order[kind].Front().Value.(*owed))
			counters.Forgotten[kind].Add(1)
		}
	}
	return first
}

// merge puts o in the place of an earlier removal of the same name. So the reply to a repetition of the earlier one does not settle o.
func (u *undelivered) merge(o *owed) {
	if earlier := u.all[o.id()]; earlier != nil {
		u.remove(earlier)
		o.sent = max(o.sent, earlier.sent)
		o.missing.AddAll(earlier.missing)
		o.kind = max(o.kind, earlier.kind)
	}
	u.all[o.id()] = o
}

func (u *undelivered) remove(o *owed) {
	delete(u.all, o.id())
	u.order[o.kind].Remove(o.place)
	u.bytes -= o.size()
}

// next returns a call's worth of the removals for some shards, and the same in the form for their owner.
func (u *undelivered) next(now int64, shards route.Shards) (batch []*owed, removals []Removal) {
	u.mu.Lock()
	defer u.mu.Unlock()
	size := int64(0)
	for _, o := range u.all {
		if !o.concerns(shards) {
			continue
		}
		batch, removals = append(batch, o), append(removals, Removal{o.target, []byte(o.name), now - o.sent, slices.Clone(o.missing)})
		size += o.size() + int64(len(shards)) // the reply has a set for each
		if size > repeatBytes {
			break
		}
	}
	return batch, removals
}

// settle records the shards in which each removal of a batch is done, and reports whether there were any.
func (u *undelivered) settle(batch []*owed, done []route.Shards) (progress bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	for i, o := range batch {
		if u.all[o.id()] != o || !o.concerns(done[i]) {
			continue
		}
		progress = true
		if o.target != Key {
			o.missing.RemoveAll(done[i])
		}
		if o.missing.Empty() {
			u.remove(o)
		}
	}
	return progress
}

// shards returns the shards that are owed something. If there are none, the caller must end the repetitions.
func (u *undelivered) shards(count uint32) route.Shards {
	u.mu.Lock()
	defer u.mu.Unlock()
	all := route.NewShards(count)
	for _, o := range u.all {
		o.addShardsTo(all)
	}
	if all.Empty() {
		u.all, u.bytes = nil, 0
		clear(u.order[:])
	}
	return all
}
