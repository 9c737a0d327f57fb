package owner

import (
	"context"
	"math"
	"time"

	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/shard"
)

// orderedCommand is a command that visits shard after shard.
type orderedCommand struct {
	name        string
	prepare     func(*world)           // before the first step; may be nil
	run         func(*world, nodeName) // in steps
	complete    func(*world)           // after the last step, as the node that the client asked would; may be nil
	keepsValues bool                   // with another tag
}

var orderedCommands = []orderedCommand{
	invalidation("lt", true, func(n *Owner, done func(shard.ID)) { _, _ = n.BumpTag(modelTime, []byte(changedTag), done) }),
	invalidation("flush_all", false, func(n *Owner, done func(shard.ID)) { _ = (&Caller{Owner: n}).Flush(modelTime, modelTime, done) }),
	invalidation("lp", false, func(n *Owner, done func(shard.ID)) { _ = (&Caller{Owner: n}).FlushPrefix(modelTime, "k", 0, done) }),
	invalidation("lc for a tag without an intent", true, endIntent),
	{
		// From the reply on, the writer may commit at any time.
		name: "lw for a tag", keepsValues: true,
		run: func(w *world, on nodeName) { w.acknowledge(w.nodes[on].Owner, math.MaxInt, beginIntent) },
		complete: func(w *world) {
			w.repeat(math.MaxInt, beginIntent)
			w.commit()
			w.observe()
			w.endIntentEverywhere()
		},
	},
	{
		name: "lc for a tag", keepsValues: true,
		prepare: func(w *world) {
			w.repeat(math.MaxInt, beginIntent)
			w.observe()
			w.commit()
			w.oldest, w.done = [modelShards]int{w.database, w.database}, [modelShards]bool{}
		},
		run:      func(w *world, on nodeName) { w.acknowledge(w.nodes[on].Owner, w.database, endIntent) },
		complete: func(w *world) { w.repeat(w.database, endIntent) },
	},
	{
		// The log gives each shard a new epoch. The command succeeds when the owner serves that, as Server.Settled checks.
		name:    "flush --doubt",
		prepare: (*world).commit,
		run: func(w *world, on nodeName) {
			for id := range shard.ID(modelShards) {
				epoch := w.assign(id, w.log[id].owner, true)
				w.pause()
				w.follow(on, id)
				if token, err := w.nodes[on].caller().Invalidate(modelTime, uint64(id), []byte("probe"), 0); err == nil && shard.Epoch(token.Epoch()) >= epoch {
					w.oldest[id] = w.database
				}
				if id < modelShards-1 {
					w.pause()
				}
			}
		},
		complete: func(w *world) {
			w.followAll()
			w.oldest = [modelShards]int{w.database, w.database}
		},
	},
	{
		name: "saving", keepsValues: true,
		run: func(w *world, on nodeName) {
			w.invalidateEverywhere()
			w.pause()
			w.restart(on, w.invalidateEverywhere)
		},
	},
	{name: "a dump", keepsValues: true, run: dump},
}

// invalidation is a command that a writer sends after its commit.
func invalidation(name string, keepsValues bool, command func(*Owner, func(shard.ID))) orderedCommand {
	return orderedCommand{
		name: name, keepsValues: keepsValues,
		prepare:  (*world).commit,
		run:      func(w *world, on nodeName) { w.acknowledge(w.nodes[on].Owner, w.database, command) },
		complete: func(w *world) { w.repeat(w.database, command) },
	}
}

func beginIntent(n *Owner, done func(shard.ID)) {
	_, _ = n.BeginTag(context.Background(), TagIntent{Tag: changedTag, Nonce: "writer", Length: time.Minute}, func(id shard.ID, _ lease.Token) { done(id) })
}

func endIntent(n *Owner, done func(shard.ID)) { _ = n.EndTag(modelTime, changedTag, "writer", done) }

func (w *world) endIntentEverywhere() {
	for _, n := range w.nodes {
		endIntent(n.Owner, nil)
	}
	w.oldest = [modelShards]int{w.database, w.database}
}

// invalidateEverywhere commits, and sends `lt` to all nodes at once. The shards of a node that is down are not done.
func (w *world) invalidateEverywhere() {
	w.commit()
	w.inOneStep(func() {
		for _, n := range w.nodes {
			w.acknowledge(n.Owner, w.database, func(n *Owner, done func(shard.ID)) { _, _ = n.BumpTag(modelTime, []byte(changedTag), done) })
		}
	})
}

// dump walks over the values of a node after an invalidation. It must show no stale value, no key twice, and every key of a
// shard that the node served all the while.
func dump(w *world, on nodeName) {
	w.invalidateEverywhere()
	n, shown := w.nodes[on], map[string]bool{}
	var before [modelShards]bool
	for id := range shard.ID(modelShards) {
		before[id] = w.hasOtherValue(n, id)
	}
	openings := n.openings.Load()
	for at, more := (Place{}), true; more; {
		if at.in == (Place{}).in {
			w.pause()
		}
		var err error
		if at, more, err = n.Walk(at, modelTime, func(key []byte, it *lease.Item) {
			w.require(!shown[string(key)], "the dump shows %s twice", key)
			shown[string(key)] = true
			w.check(key, it, "the dump")
		}); err != nil {
			return
		}
	}
	for id := range shard.ID(modelShards) {
		stayed := before[id] && n.shards[id].opening <= openings && w.hasOtherValue(n, id) && !n.left[id]
		w.require(!stayed || shown[string(otherKey(id))], "the dump lacks %s", otherKey(id))
	}
}

// orderedChange changes which shards the nodes serve, or where their values are. At first B has shard 0, and A has shard 1.
type orderedChange struct {
	name        string
	nodes       []nodeName // that it concerns; the command runs on each of them
	run         func(*world)
	onDisk      bool // the values are on disk at first
	keepsValues bool
	twoMoves    bool
}

var orderedChanges = []orderedChange{
	{name: "a move", nodes: []nodeName{nodeA, nodeB}, keepsValues: true, run: func(w *world) { w.move(1, nodeB) }},
	{name: "a move from disk", nodes: []nodeName{nodeA, nodeB}, keepsValues: true, onDisk: true, run: func(w *world) { w.move(1, nodeB) }},
	{name: "a move, and on to a third node", nodes: []nodeName{nodeA, nodeB, nodeC}, keepsValues: true, twoMoves: true, run: moves(1, nodeB, 1, nodeC)},
	{name: "a move, and back", nodes: []nodeName{nodeA, nodeB}, keepsValues: true, twoMoves: true, run: moves(1, nodeB, 1, nodeA)},
	{name: "an exchange of shards", nodes: []nodeName{nodeA, nodeB}, keepsValues: true, twoMoves: true, run: moves(1, nodeB, 0, nodeA)},
	{name: "a cancelled move", nodes: []nodeName{nodeA, nodeB}, keepsValues: true, run: func(w *world) {
		if m := w.beginMove(1, nodeB); m != nil {
			m.cancel()
		}
	}},
	{name: "a warm restart", nodes: []nodeName{nodeA}, keepsValues: true, run: func(w *world) { w.restart(nodeA, func() {}) }},
	{name: "a raised epoch", nodes: []nodeName{nodeA}, keepsValues: true, run: func(w *world) {
		w.log[1].epoch++
		w.pause()
		w.follow(nodeA, 1)
	}},
	{name: "a new epoch", nodes: []nodeName{nodeA}, run: func(w *world) {
		w.assign(1, nodeA, false)
		w.pause()
		w.follow(nodeA, 1)
	}},
	{name: "a suspended session", nodes: []nodeName{nodeA}, keepsValues: true, run: func(w *world) {
		n := w.nodes[nodeA]
		n.Suspend(n.sessionID)
		w.pause()
		n.Extend(n.sessionID, math.MaxInt64)
	}},
	{name: "a lost session during a move", nodes: []nodeName{nodeA, nodeB}, run: func(w *world) {
		w.beginMove(1, nodeB)
		n := w.nodes[nodeA]
		n.Lapse(n.sessionID)
		n.sessionID, n.open = n.sessionID+1, [modelShards]shard.Epoch{}
		w.assign(1, nodeB, false)
		w.pause()
		w.follow(nodeB, 1)
		n.Extend(n.sessionID, math.MaxInt64)
	}},
	{name: "a promotion from disk", nodes: []nodeName{nodeA}, keepsValues: true, onDisk: true, run: func(w *world) {
		fetch := w.nodes[nodeA].NewFetch(1 << 20)
		fetch.Add(modelTime, changedKey(1, 0))
		w.pause()
		fetch.Read(time.Minute)
		w.pause()
		fetch.Promote(modelTime, changedKey(1, 0))
	}},
}

func moves(first shard.ID, to nodeName, second shard.ID, then nodeName) func(*world) {
	return func(w *world) {
		w.move(first, to)
		w.pause()
		w.move(second, then)
	}
}
