package owner

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"math"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/leasecache/leasecache/internal/storage/disk"
	"github.com/leasecache/leasecache/internal/storage/memory"
	"github.com/leasecache/leasecache/internal/test/memdisk"
	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/server/proof"
	"github.com/leasecache/leasecache/shard"
)

const (
	modelShards = 2
	modelTime   = int64(time.Hour) // the clock stands still

	changedTag = "x" // writers change the rows of all values with this tag
	otherTag   = "y" // and never those with this one
)

type nodeName int

const (
	nodeA nodeName = iota
	nodeB
	nodeC
)

func (n nodeName) String() string { return string(rune('A' + n)) }

// world is three real Owners with two shards, a model of the agreed log, and a model of the database.
//
// The rule of the model: no node shows a value of changedTag whose version is below the oldest one that its shard allows.
type world struct {
	t      *testing.T
	onDisk bool
	nodes  [3]*modelNode
	all    []*modelNode // also those that have stopped

	logMu sync.Mutex // notes come from several goroutines
	log   [modelShards]logEntry

	database int              // the version of the rows of changedTag
	oldest   [modelShards]int // version that a node may show
	done     [modelShards]bool
	keys     int      // of changedTag in each shard
	loads    []loaded // whose fills are still to come

	running *actor
	trace   []string
}

// logEntry is what the nodes agree on about a shard.
type logEntry struct {
	owner        nodeName
	epoch, since shard.Epoch // since: the first epoch of the owner's tenure
	doubtBelow   uint64
	noted        bool
	moved        *lease.Handover
}

// modelNode is one process.
type modelNode struct {
	*Owner
	w         *world
	name      nodeName
	dir       *memdisk.Dir
	sessionID shard.Session
	open      [modelShards]shard.Epoch
	left      [modelShards]bool // a move has closed the gate
}

// loaded is a reader that has a lease and has read the database.
type loaded struct {
	key     []byte
	token   lease.Token
	version int
}

// modelKeys has keys by shard.
var modelKeys = sync.OnceValue(func() (keys [modelShards][][]byte) {
	for i := range 400 {
		key := fmt.Append(nil, "k", i)
		id := shard.Of(key, modelShards)
		keys[id] = append(keys[id], key)
	}
	return keys
})

func otherKey(id shard.ID) []byte          { return modelKeys()[id][0] }
func changedKey(id shard.ID, i int) []byte { return modelKeys()[id][1+i] }

func newWorld(t *testing.T, onDisk bool) *world {
	w := &world{t: t, onDisk: onDisk, keys: 1}
	for name := range nodeName(len(w.nodes)) {
		w.launch(name, new(memdisk.Dir))
		w.load(name, nil)
		w.nodes[name].Extend(1, math.MaxInt64)
	}
	w.log = [modelShards]logEntry{{owner: nodeB, epoch: 5, since: 5}, {owner: nodeA, epoch: 5, since: 5}}
	w.followAll()
	for id := range shard.ID(modelShards) {
		n := w.nodes[w.log[id].owner]
		for tag, key := range map[string][]byte{changedTag: changedKey(id, 0), otherTag: otherKey(id)} {
			_, err := n.caller().Put(modelTime, shard.Hash(key), key, lease.Set, versioned(0, tag))
			w.must(err)
			if onDisk {
				n.evict(key)
			}
		}
	}
	w.observe()
	return w
}

func versioned(version int, tag string) lease.Item {
	return lease.Item{Value: []byte{byte(version)}, Tags: lease.AppendTag(nil, []byte(tag))}
}

// launch starts a process without values or a session.
func (w *world) launch(name nodeName, dir *memdisk.Dir) {
	cache, err := memory.New(memory.Options{Bytes: 2 << 20, MaxItem: 1 << 10, MaxPartitions: modelShards})
	w.must(err)
	w.require(cache.Partitions() == modelShards, "the shards share a lock")
	n := &modelNode{w: w, name: name, dir: dir, sessionID: 1}
	options := Options{Keeper: modelKeeper{n: n}, Cache: cache, Limits: lease.DefaultLimits(), Clock: func() int64 { return modelTime }}
	options.Limits.Tags = 16
	if w.onDisk {
		options.Tier = disk.New(disk.Options{Dir: dir, Size: 1 << 20, Memory: 64 << 10, Logger: slog.New(slog.DiscardHandler)})
	}
	n.Owner = New(options)
	n.betweenSteps = w.pause
	w.nodes[name], w.all = n, append(w.all, n)
}

func (w *world) load(name nodeName, frames [][]byte) {
	_, err := w.nodes[name].Load(func() (frame []byte, err error) {
		if len(frames) == 0 {
			return nil, io.EOF
		}
		frame, frames = frames[0], frames[1:]
		return frame, nil
	}, 0, false)
	w.must(err)
}

func (w *world) close() {
	for _, n := range w.all {
		_ = n.Stop(context.Background())
		if n.tier != nil {
			n.tier.Close(context.Background())
		}
		_ = n.cache.Close()
	}
}

// evict does to one value what a full store does.
func (n *modelNode) evict(key []byte) {
	hash := shard.Hash(key)
	s := n.shardOf(hash)
	s.bucket.mu.Lock()
	defer s.bucket.mu.Unlock()
	it, _ := s.store.part.Peek(hash, key, modelTime)
	n.demote(key, it)
	s.store.part.Delete(hash, key)
}

// The log.

type modelKeeper struct {
	Keeper
	n *modelNode
}

func (modelKeeper) Shards() uint32                          { return modelShards }
func (modelKeeper) Intents() error                          { return nil }
func (modelKeeper) Fenced(shard.ID, uint64)                 {}
func (modelKeeper) Quiet(context.Context, []shard.ID) error { return nil }

func (k modelKeeper) Note(_ context.Context, id shard.ID, at shard.Epoch, _ shard.Note) error {
	w := k.n.w
	w.logMu.Lock()
	defer w.logMu.Unlock()
	if e := &w.log[id]; e.owner == k.n.name && e.epoch == at {
		e.noted = true
		return nil
	}
	return ErrNotOwner
}

// assign begins a tenure without a handover, and returns its epoch. The shard is in doubt if it may have had intents.
func (w *world) assign(id shard.ID, to nodeName, doubt bool) shard.Epoch {
	e := &w.log[id]
	e.epoch++
	if doubt || e.noted {
		e.doubtBelow = uint64(lease.FirstToken(uint32(e.epoch)))
	}
	e.owner, e.since, e.noted, e.moved = to, e.epoch, false, nil
	return e.epoch
}

// follow makes a node serve what the log says about a shard, as the agent of package consensus does.
func (w *world) follow(name nodeName, id shard.ID) {
	n, e := w.nodes[name], &w.log[id]
	switch {
	case e.owner != name:
		n.Close(id)
		n.open[id] = 0
	case n.open[id] >= e.since:
		if n.open[id] < e.epoch {
			n.Raise(id, e.epoch)
			n.open[id] = e.epoch
		}
	case n.Open(id, Start{Epoch: e.epoch, DoubtBelow: e.doubtBelow, Noted: shard.Note{Fenced: e.noted}, Moved: e.moved}) == nil:
		n.open[id] = e.epoch
	}
}

func (w *world) followAll() {
	for name := range nodeName(len(w.nodes)) {
		for id := range shard.ID(modelShards) {
			w.follow(name, id)
		}
	}
}

// Changes.

// modelMove is a planned move whose gate is closed.
type modelMove struct {
	w        *world
	id       shard.ID
	from, to nodeName
	epoch    shard.Epoch
	handover lease.Handover
}

// beginMove copies the values of a shard and closes its gate. It returns nil if the owner does not serve the shard.
func (w *world) beginMove(id shard.ID, to nodeName) *modelMove {
	m := &modelMove{w: w, id: id, from: w.log[id].owner, to: to, epoch: w.log[id].epoch}
	sender, receiver := w.nodes[m.from], w.nodes[to]
	values := sender.Copy(id, m.epoch)
	if values == nil || m.from == to {
		return nil
	}
	values.Hurry()
	receiver.Expect(id, m.epoch)
	for number, more := uint64(1), true; more; {
		var batch []byte
		if batch, more = values.Next(); len(batch) > 0 {
			_, _ = receiver.Receive(id, m.epoch, number, batch) // a move does not depend on it
			number++
		}
	}
	w.pause()
	var left bool
	m.handover, left = sender.Leave(id, m.epoch)
	sender.left[id] = true
	w.pause()
	if !left {
		return nil
	}
	return m
}

// move is a planned move. It has no effect if the shard gets another epoch meanwhile.
func (w *world) move(id shard.ID, to nodeName) {
	m := w.beginMove(id, to)
	if m == nil {
		return
	}
	if e := &w.log[id]; e.epoch == m.epoch {
		e.owner, e.epoch, e.since, e.moved = to, e.epoch+1, e.epoch+1, &m.handover
	}
	w.follow(to, id)
	w.follow(m.from, id)
}

func (m *modelMove) cancel() {
	if e := &m.w.log[m.id]; e.epoch == m.epoch {
		e.epoch++
	}
	m.w.follow(m.from, m.id)
}

// restart stops a node cleanly, saves its values, calls whileDown, and starts a new process with the values.
func (w *world) restart(name nodeName, whileDown func()) {
	old := w.nodes[name]
	if old.sweep.stopped {
		return // the other actor is restarting it
	}
	w.must(old.Stop(context.Background()))
	w.pause()
	var frames [][]byte
	_, err := old.Save(context.Background(), proof.Coverage{}, func(frame []byte) error {
		if frames = append(frames, bytes.Clone(frame)); len(frames) == 1 {
			w.pause() // between the state of the shards and their values
		}
		return nil
	})
	w.must(err)
	whileDown()
	w.launch(name, old.dir)
	w.pause()
	w.load(name, frames)
	w.nodes[name].Extend(1, math.MaxInt64)
	for id := range shard.ID(modelShards) {
		if w.log[id].owner == name {
			w.assign(id, name, false)
			w.follow(name, id)
		}
	}
}

// Writers.

func (w *world) commit() { w.database++ }

// acknowledge runs a command on a node. From its reply on, the shards that it has reported may show no version below oldest.
func (w *world) acknowledge(n *Owner, oldest int, command func(*Owner, func(shard.ID))) {
	var done []shard.ID
	command(n, func(id shard.ID) { done = append(done, id) })
	for _, id := range done {
		w.oldest[id], w.done[id] = oldest, true
	}
}

// repeat runs a command on the owners of the shards that are not done. That must complete it.
func (w *world) repeat(oldest int, command func(*Owner, func(shard.ID))) {
	w.judgeValues() // first, as a repetition also voids the values of shards that were done
	for id := range shard.ID(modelShards) {
		if !w.done[id] {
			w.acknowledge(w.nodes[w.log[id].owner].Owner, oldest, command)
			w.require(w.done[id], "a repetition does not reach shard %d", id)
		}
	}
}

// Readers.

// observe follows each step. One reader of each shard fills a new key at once, and another one takes a lease and fills
// at the end. Then the model looks at all values in memory, in a way that changes nothing.
func (w *world) observe() {
	for id := range shard.ID(modelShards) {
		if l, ok := w.lease(changedKey(id, w.keys)); ok {
			w.fill(l)
		}
		if l, ok := w.lease(changedKey(id, w.keys+1)); ok {
			w.loads = append(w.loads, l)
		}
	}
	w.keys += 2
	for _, n := range w.nodes {
		for id := range shard.ID(modelShards) {
			for i := 0; i < w.keys && n.shards[id].open; i++ {
				key := changedKey(id, i)
				if found, _, _ := n.Look(modelTime, shard.Hash(key), key); found == Present {
					view, err := n.Inspect(modelTime, shard.Hash(key), key)
					w.must(err)
					w.check(key, &view.Item, n.name)
				}
			}
		}
	}
}

func (w *world) lease(key []byte) (loaded, bool) {
	for _, n := range w.nodes {
		r := newReader()
		if n.Lease(modelTime, shard.Hash(key), key, lease.Read{}, r) == nil {
			answer := <-r.got
			return loaded{key, answer.Token, w.database}, answer.Kind == lease.Granted
		}
	}
	return loaded{}, false
}

func (w *world) fill(l loaded) (stored bool) {
	return slices.ContainsFunc(w.nodes[:], func(n *modelNode) bool {
		reason, err := n.caller().Fill(modelTime, shard.Hash(l.key), l.key, l.token, versioned(l.version, changedTag), false)
		return err == nil && reason == lease.Stored
	})
}

// check is the rule of the model.
func (w *world) check(key []byte, it *lease.Item, shownBy any) {
	id := shard.Of(key, modelShards)
	if !bytes.Equal(key, otherKey(id)) && int(it.Value[0]) < w.oldest[id] {
		w.require(false, "%v shows version %d of %s in shard %d", shownBy, it.Value[0], key, id)
	}
}

type viewFunc func(*lease.Item)

func (f viewFunc) View(it *lease.Item) { f(it) }

// get reads a key as a client does, also from disk.
func (w *world) get(n *modelNode, key []byte) (found bool) {
	for {
		found, err := n.caller().Get(modelTime, shard.Hash(key), key, viewFunc(func(it *lease.Item) { w.check(key, it, n.name) }))
		if err != ErrOnDisk {
			return found
		}
		fetch := n.NewFetch(0)
		fetch.Add(modelTime, key)
		fetch.Read(time.Minute)
		fetch.Promote(modelTime, key)
	}
}

func (w *world) hasOtherValue(n *modelNode, id shard.ID) bool {
	found, _, _ := n.Look(modelTime, shard.Hash(otherKey(id)), otherKey(id))
	return found == Present
}

// judgeValues lets the slow readers fill, and reads all keys.
func (w *world) judgeValues() {
	w.followAll()
	for _, l := range w.loads {
		w.fill(l)
	}
	w.loads = nil
	for id := range shard.ID(modelShards) {
		for i := range w.keys {
			w.get(w.nodes[w.log[id].owner], changedKey(id, i))
		}
	}
}

// judge ends a run. Each shard must accept a new fill, after a fence if it is in doubt. judge reports whether
// all shards still have their value of otherTag.
func (w *world) judge() (kept bool) {
	w.judgeValues()
	kept = true
	for id := range shard.ID(modelShards) {
		n := w.nodes[w.log[id].owner]
		w.must(n.Fence(context.Background(), uint64(id), lease.Token(w.log[id].doubtBelow)))
		l, granted := w.lease(changedKey(id, w.keys))
		w.require(granted && w.fill(l), "shard %d accepts no fill", id)
		kept = w.get(n, otherKey(id)) && kept
	}
	w.judgeValues() // a fence must not uncover a stale value
	return kept
}
