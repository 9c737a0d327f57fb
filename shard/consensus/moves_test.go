package consensus

import (
	"bytes"
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/test/bubble"
	"github.com/leasecache/leasecache/shard"
	"github.com/leasecache/leasecache/shard/control"
)

// shard returns a shard's state as this node has applied it.
func (r *running) shard(id shard.ID) (s control.Shard) {
	r.View(func(st *control.State) { s = st.Shards[id] })
	return s
}

// session returns the node's session.
func (r *running) session() (s shard.Session) {
	r.View(func(st *control.State) { s = st.Members[r.ID()].Session })
	return s
}

// anyShard returns a shard that the node serves.
func (r *running) anyShard(t testing.TB) shard.ID {
	t.Helper()
	r.host.o.mu.Lock()
	defer r.host.o.mu.Unlock()
	for id := range r.host.open {
		if !r.host.shut[id] {
			return id
		}
	}
	require.FailNow(t, r.ID()+" serves nothing")
	return 0
}

// plan starts a move, as an operator would.
func (o *observer) plan(by, from, to *running, id shard.ID) control.Transfer {
	o.t.Helper()
	at := by.shard(id)
	_, err := by.Propose(within3s(o.t), control.Plan{From: from.session(), Moves: []control.Assignment{{Shard: id, Epoch: at.Epoch, To: to.session()}}})
	require.NoError(o.t, err)
	planned := by.shard(id).Transfer
	require.NotZero(o.t, planned.ID)
	return planned
}

// hasHandover reports whether the current owner of a shard has the handover from an epoch, even
// after more moves.
func (o *observer) hasHandover(id shard.ID, at shard.Epoch) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	now := o.clock()
	for _, h := range o.hosts {
		if !h.unreachable && h.serves(id, now) {
			return bytes.Contains(h.handovers[id], []byte{byte(at)})
		}
	}
	return false
}

// The handover reaches the next owner through any number of moves, and nothing is in doubt.
func TestPlannedMovesKeepState(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newObserver(t)
		nodes := o.three()
		from := nodes[0]
		id := from.anyShard(t)
		at := from.shard(id).Epoch
		_, err := from.Propose(within3s(t), control.Note{Session: from.session(), Items: []control.NotedShard{{Shard: id, Epoch: at, Note: fenced}}})
		require.NoError(t, err)

		require.NoError(t, from.stopClean())
		o.allServed(2 * time.Second) // the last moves are agreed on, but the shards may not be open yet
		require.True(t, o.hasHandover(id, at))
		s := nodes[1].shard(id)
		require.Zero(t, s.DoubtBelow)
		require.True(t, s.Noted.Fenced, "R4")
		require.NotZero(t, s.Via)

		// After a restart it gets its part again, without an end of the drain.
		again := o.start(from.cfg)
		o.eventually("shards are even", 10*time.Second, func() bool {
			sum, by := o.served()
			return sum == 32 && by["n1"] >= 10
		})
		again.View(func(st *control.State) {
			require.NoError(t, st.Check())
			for id := range st.Shards {
				require.Zero(t, st.Shards[id].DoubtBelow, "shard %d", id)
			}
		})
	})
}

// A drain moves all shards away while they are served, and the node stays a member.
func TestDrain(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newObserver(t)
		nodes := o.three()
		leader, _ := leaderOf(t, nodes)
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		begin := time.Now()
		leader.Drain(ctx)
		half, longest, moves := o.closedTimes()
		t.Logf("drained after %v; gates of %d moves were closed for %v, at most %v", time.Since(begin), moves, half, longest)
		_, by := o.served()
		require.Zero(t, by[leader.ID()])
		o.allServed(time.Second)
		time.Sleep(200 * time.Millisecond)
		_, by = o.served()
		require.Zero(t, by[leader.ID()], "it got shards again")
		require.NoError(t, leader.stopClean())
	})
}

// A stopping node gets no shards, because they would soon have no owner.
func TestAStoppingNodeGetsNoShards(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newObserver(t)
		nodes := o.three()
		stops, stays := nodes[2], nodes[1]
		stops.Drain(within10s(t))
		_, by := o.served()
		require.Zero(t, by["n3"])
		id := stays.anyShard(t)
		refusal(t, stays.Operator().Move(within10s(t), id, "n3"), "n3 did not take it in time")
		sum, by := o.served()
		require.Equal(t, 32, sum)
		require.Zero(t, by["n3"])
	})
}

// An incoming shard may have been handed over before the stop began.
func TestAStopWaitsForIncomingShards(t *testing.T) {
	n := &Node{id: identity{Node: "n1"}, fsm: newFSM(nil, nil)}
	st := n.fsm.st
	st.Members = map[string]control.Member{"n1": {Session: 1}, "n2": {Session: 2}}
	st.Sessions = map[shard.Session]control.Session{1: {Node: "n1"}, 2: {Node: "n2"}}
	st.Shards = []control.Shard{{Session: 2, Epoch: 1}}
	a := &agent{n: n, session: 1, drainBy: time.Now().Add(time.Hour)}
	require.True(t, a.isDrained())
	st.Shards[0].Transfer = control.Transfer{ID: 3, To: 1}
	require.False(t, a.isDrained())
}

// R17: a clean stop reports shards without outstanding writers before it releases the session.
// Only the others are in doubt afterwards.
func TestSchedule_R17_OnlyShardsWithWritersAreInDoubtAfterAStop(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newObserver(t)
		n := o.start(o.config("n1"))
		o.allServed(5 * time.Second)
		note := control.Note{Session: n.session()}
		for id := range shard.ID(3) {
			note.Items = append(note.Items, control.NotedShard{Shard: id, Epoch: n.shard(id).Epoch, Note: fenced})
		}
		_, err := n.Propose(within3s(t), note)
		require.NoError(t, err)
		o.mu.Lock()
		n.host.writers = map[shard.ID]bool{1: true}
		o.mu.Unlock()
		require.NoError(t, n.stopClean())
		n = o.start(n.cfg)
		o.allServed(5 * time.Second)
		require.Zero(t, n.shard(0).DoubtBelow)
		require.NotZero(t, n.shard(1).DoubtBelow)
		require.Zero(t, n.shard(2).DoubtBelow)
	})
}

// If all nodes stop at once, none waits for others to take its shards.
func TestStopAllNodes(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newObserver(t)
		nodes := o.three()
		id := nodes[0].anyShard(t)
		at := nodes[0].shard(id).Epoch
		_, err := nodes[0].Propose(within3s(t), control.Note{Session: nodes[0].session(), Items: []control.NotedShard{{Shard: id, Epoch: at, Note: fenced}}})
		require.NoError(t, err)
		done := make(chan error, 3)
		begin := time.Now()
		for _, n := range nodes {
			go func() { done <- n.stopClean() }()
		}
		for range nodes {
			require.NoError(t, <-done)
		}
		t.Log("all stopped after", time.Since(begin))
		require.Less(t, time.Since(begin), 9*time.Second)
	})
}

// waitForOwner waits until exactly one node serves a shard.
func (o *observer) waitForOwner(nodes []*running, id shard.ID, limit time.Duration) {
	o.t.Helper()
	o.eventually("the shard has one owner, who serves it", limit, func() bool {
		o.mu.Lock()
		defer o.mu.Unlock()
		n, now := 0, o.clock()
		for _, h := range o.hosts {
			if !h.unreachable && h.serves(id, now) {
				n++
			}
		}
		return n == 1
	})
	for _, r := range nodes {
		r.View(func(st *control.State) { require.NoError(o.t, st.Check()) })
	}
}

// trio returns the leader and two other nodes.
func trio(t testing.TB, nodes []*running) (leader, source, target *running) {
	leader, others := leaderOf(t, nodes)
	return leader, others[0], others[1]
}

// R15: the receiver cannot be reached when the move begins. The gate never closes, and the
// owner continues at a higher epoch after Cancel.
func TestSchedule_R15_TheReceiverIsUnreachable(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o, w := newObserver(t), newNetwork()
		nodes := o.threeOn(w)
		leader, source, target := trio(t, nodes)
		id := source.anyShard(t)
		at := source.shard(id)
		w.cutOneWay(source.ID(), target.ID())
		before := o.moves()
		o.plan(leader, source, target, id)
		o.eventually("the move is cancelled", readyLimit+2*time.Second, func() bool { return source.shard(id).Epoch > at.Epoch })
		require.Equal(t, source.session(), source.shard(id).Session)
		require.Equal(t, at.Since, source.shard(id).Since, "it keeps its tenure")
		o.waitForOwner(nodes, id, time.Second)
		require.Equal(t, before, o.moves(), "the gate closed for a receiver that did not reply")
		w.reconnect(source.ID(), target.ID())
	})
}

// oneBatch is Values that call its functions.
type oneBatch struct {
	next, delivered, undelivered func()
	changes                      func(send func([]byte) error) []byte
}

func (b oneBatch) Next() ([]byte, bool) { b.next(); return []byte("batch"), false }
func (b oneBatch) Delivered()           { b.delivered() }
func (oneBatch) Hurry()                 {}
func (b oneBatch) Undelivered()         { b.undelivered() }

func (b oneBatch) SendChanges(send func([]byte) error) []byte { return b.changes(send) }

// The receiver misses the last batch and then replies again. The shard moves, and its former owner knows that the values have not.
func TestTheHostLearnsOfAnUndeliveredBatch(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o, w := newObserver(t), newNetwork()
		leader, source, target := trio(t, o.threeOn(w))
		id := source.anyShard(t)
		at := source.shard(id)
		var undelivered atomic.Bool
		o.mu.Lock()
		source.host.values = oneBatch{
			next:        func() { w.cutOneWay(source.ID(), target.ID()) },
			delivered:   func() {},
			undelivered: func() { undelivered.Store(true); w.reconnect(source.ID(), target.ID()) },
			changes:     func(func([]byte) error) []byte { return []byte{byte(at.Epoch)} },
		}
		o.mu.Unlock()
		source.host.afterLeave(id, func() { assert.True(t, undelivered.Load(), "before the gate closes") })
		o.plan(leader, source, target, id)
		// The leader may move the shard back between two looks at its owner.
		o.eventually("the shard has moved", 2*readyLimit+time.Second, func() bool { return o.hasHandover(id, at.Epoch) })
		o.mu.Lock()
		source.host.values = nil
		o.mu.Unlock()
	})
}

// R23: the last changes do not arrive in time. The shard moves all the same.
func TestSchedule_R23_TheLastChangesAreLate(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o, w := newObserver(t), newNetwork()
		leader, source, target := trio(t, o.threeOn(w))
		id := source.anyShard(t)
		at := source.shard(id)
		var waited atomic.Int64
		var delivered atomic.Bool
		o.mu.Lock()
		source.host.values = oneBatch{next: func() {}, delivered: func() { delivered.Store(true) }, changes: func(send func([]byte) error) []byte {
			assert.True(t, delivered.Load())
			o.mu.Lock()
			source.host.values = nil
			o.mu.Unlock()
			start := time.Now()
			assert.NoError(t, send([]byte("in time")))
			w.cutOneWay(source.ID(), target.ID())
			assert.Error(t, send([]byte("late")))
			w.reconnect(source.ID(), target.ID())
			waited.Store(int64(time.Since(start)))
			return []byte{byte(at.Epoch)}
		}}
		o.mu.Unlock()
		o.plan(leader, source, target, id)
		o.eventually("the shard has moved", readyLimit, func() bool { return o.hasHandover(id, at.Epoch) })
		require.InDelta(t, changesLimit, waited.Load(), float64(2*retryAfter))
	})
}

// R15: the receiver dies after the gate has closed.
func TestSchedule_R15_TheReceiverDiesWhileTheGateIsClosed(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o, w := newObserver(t), newNetwork()
		nodes := o.threeOn(w)
		leader, source, target := trio(t, nodes)
		id := source.anyShard(t)
		at := source.shard(id)
		source.host.afterLeave(id, func() { w.cutOneWay(source.ID(), target.ID()) })
		begin := time.Now()
		o.plan(leader, source, target, id)
		o.eventually("the move is cancelled", closedLimit+2*time.Second, func() bool { return source.shard(id).Epoch > at.Epoch })
		o.waitForOwner(nodes, id, time.Second)
		t.Log("served again after", time.Since(begin))
		require.Less(t, time.Since(begin), closedLimit+time.Second)
		require.Equal(t, source.session(), source.shard(id).Session)
		require.Equal(t, at.Since, source.shard(id).Since)
		require.NoError(t, target.stopClean())
	})
}

// R15: the receiver has the whole handover, but Moved does not reach the leader. No node serves
// the shard until it does; then the receiver does, with the handover.
func TestSchedule_R15_MovedIsLost(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o, w := newObserver(t), newNetwork()
		nodes := o.threeOn(w)
		leader, source, target := trio(t, nodes)
		id := source.anyShard(t)
		at := source.shard(id)
		source.host.afterLeave(id, func() { w.cutOneWay(source.ID(), leader.ID()) })
		planned := o.plan(leader, source, target, id)
		_, err := leader.Propose(within3s(t), control.Note{Session: source.session(), Items: []control.NotedShard{{Shard: id, Epoch: at.Epoch, Note: fenced}}})
		require.NoError(t, err)
		o.eventually("the handover is complete", time.Second, func() bool {
			return target.imports.holds(transfer{id, planned.ID}, target.session())
		})
		time.Sleep(300 * time.Millisecond)
		require.Equal(t, at.Epoch, leader.shard(id).Epoch)
		sum, _ := o.served()
		require.Equal(t, 31, sum, "the gate opened although the move may have been agreed on")

		w.reconnect(source.ID(), leader.ID())
		o.waitForOwner(nodes, id, 3*time.Second)
		require.Greater(t, leader.shard(id).Since, at.Epoch)
		require.Zero(t, leader.shard(id).DoubtBelow)
		require.True(t, o.hasHandover(id, at.Epoch), "it is served without the handover")
		require.False(t, target.imports.holds(transfer{id, planned.ID}, target.session()), "the handover is used once")
	})
}

// R15: the receiver dies with the whole handover. If the move is agreed on, it owns the shard
// until its session expires; then another node does, in doubt.
func TestSchedule_R15_TheReceiverDiesWithTheHandover(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o, w := newObserver(t), newNetwork()
		nodes := o.threeOn(w)
		leader, source, target := trio(t, nodes)
		id := source.anyShard(t)
		at := source.shard(id)
		_, err := leader.Propose(within3s(t), control.Note{Session: source.session(), Items: []control.NotedShard{{Shard: id, Epoch: at.Epoch, Note: fenced}}})
		require.NoError(t, err)
		source.host.afterLeave(id, func() { w.cutOneWay(source.ID(), leader.ID()) })
		planned := o.plan(leader, source, target, id)
		o.eventually("the handover is complete", time.Second, func() bool {
			return target.imports.holds(transfer{id, planned.ID}, target.session())
		})
		target.kill()
		w.reconnect(source.ID(), leader.ID())
		o.waitForOwner([]*running{leader, source}, id, 6*time.Second)
		require.NotZero(t, leader.shard(id).DoubtBelow)
		o.allServed(time.Second)
	})
}

// The receiver's session ends when it has the whole handover, before the move is agreed on: the
// handover is dropped, and the shard reset, in doubt.
func TestSchedule_R6_TheReceiversSessionEnds(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o, w := newObserver(t), newNetwork()
		nodes := o.threeOn(w)
		leader, source, target := trio(t, nodes)
		id := source.anyShard(t)
		at := source.shard(id)
		_, err := leader.Propose(within3s(t), control.Note{Session: source.session(), Items: []control.NotedShard{{Shard: id, Epoch: at.Epoch, Note: fenced}}})
		require.NoError(t, err)
		source.host.afterLeave(id, func() { w.cutOneWay(source.ID(), leader.ID()) })
		planned := o.plan(leader, source, target, id)
		held := func() bool { return target.imports.holds(transfer{id, planned.ID}, planned.To) }
		o.eventually("the handover is complete", time.Second, held)
		o.mu.Lock()
		target.host.expired = true
		o.mu.Unlock()
		o.eventually("it is dropped with the session", 2*time.Second, func() bool { return !held() })
		w.reconnect(source.ID(), leader.ID())
		o.waitForOwner(nodes, id, 6*time.Second)
		s := leader.shard(id)
		switch {
		case s.Session == source.session():
			require.Equal(t, at.Since, s.Since, "the move was cancelled: the source keeps its tenure")
		case s.Via != 0:
			require.Greater(t, s.Via, planned.ID, "the move was cancelled, and the shard moved again")
		default:
			require.NotZero(t, s.DoubtBelow)
		}
		o.allServed(3 * time.Second)
	})
}

// R15: a part of another transfer or session, or one that is not expected, is refused. Repeated
// parts do no harm.
func TestSchedule_R15_PartsOfOtherTransfers(t *testing.T) {
	n := &Node{id: identity{Node: "n1"}, host: new(fakeHost)}
	n.fsm = newFSM(func() {}, func(err error) { t.Error(err) })
	log := func(index uint64, e control.Entry) {
		r := n.fsm.Apply(entry(index, e)).(control.Result)
		require.Equal(t, control.OK, r.Code)
	}
	log(2, made(4))
	for i, node := range []string{"n1", "n2"} {
		log(uint64(3+2*i), control.PutMember{Node: node, Birth: "b"})
		log(uint64(4+2*i), control.Register{Node: node, Birth: "b", Life: 1, Count: 1})
	}
	log(7, control.Assign{Owners: []control.Assignment{{Shard: 0, Epoch: 1, To: 6}, {Shard: 1, Epoch: 1, To: 6}, {Shard: 2, Epoch: 1, To: 4}}})
	log(8, control.Plan{From: 6, Moves: []control.Assignment{{Shard: 0, Epoch: 2, To: 4}, {Shard: 1, Epoch: 2, To: 4}}})
	log(9, control.Plan{From: 4, Moves: []control.Assignment{{Shard: 2, Epoch: 2, To: 6}}})
	hand := func(p part) verdict {
		payload := p.payload()
		said, _ := n.receivePart(append(payload[0], payload[1]...))
		return said
	}
	of := transfer{0, 8}
	require.Equal(t, partAccepted, hand(part{of: of, to: 4}), "ready")
	require.Equal(t, refused, hand(part{of: of, to: 6}))
	require.Equal(t, refused, hand(part{of: transfer{2, 9}, to: 6}), "of another node")
	require.Equal(t, refused, hand(part{of: transfer{3, 8}, to: 4}), "not in the plan")
	require.Equal(t, refused, hand(part{of: transfer{0, 7}, to: 4}))
	require.Equal(t, refused, hand(part{of: transfer{9, 8}, to: 4}))
	require.Equal(t, later, hand(part{of: transfer{0, 10}, to: 4}), "this node's State lags behind")
	said, _ := n.receivePart([]byte{partForm})
	require.Equal(t, refused, said)

	first := part{of: of, to: 4, total: 5, data: []byte("abc")}
	second := part{of: of, to: 4, total: 5, offset: 3, data: []byte("de")}
	require.Equal(t, refused, hand(second), "the first is missing")
	require.Equal(t, partAccepted, hand(first))
	require.Equal(t, refused, hand(part{of: of, to: 4, total: 6, offset: 3, data: []byte("de")}))
	require.False(t, n.imports.holds(of, 4))
	require.Equal(t, complete, hand(second))
	require.Equal(t, complete, hand(first), "a copy")
	require.True(t, n.imports.holds(of, 4))
	require.False(t, n.imports.holds(of, 6))
	require.Equal(t, complete, hand(part{of: transfer{1, 8}, to: 4, total: 1, data: []byte("x")}))

	// Only handovers that the State does not need are dropped.
	log(11, control.Cancel{Shard: 1, Transfer: 8, Epoch: 2, From: 6})
	n.fsm.view(n.imports.sweep)
	require.False(t, n.imports.holds(transfer{1, 8}, 4))
	log(12, control.Moved{Shard: 0, Transfer: 8, Epoch: 2, From: 6, To: 4})
	n.fsm.view(n.imports.sweep)
	require.Equal(t, "abcde", string(n.imports.take(of)))
	require.Nil(t, n.imports.take(of))
	require.Zero(t, n.imports.size)

	log(13, control.Plan{From: 6, Moves: []control.Assignment{{Shard: 1, Epoch: 3, To: 4}}})
	again := part{of: transfer{1, 13}, to: 4, total: 1, data: []byte("y")}
	require.Equal(t, complete, hand(again))
	n.imports.endSession(4)
	require.False(t, n.imports.holds(again.of, 4))
	require.Equal(t, refused, hand(again), "the session has expired by our own clocks")
	require.Zero(t, n.imports.size)
}

// The sum of the handovers is limited.
func TestImportsAreLimited(t *testing.T) {
	var i imports
	big := part{of: transfer{1, 1}, to: 4, total: maxImport, data: make([]byte, maxImport)}
	for range maxImports / maxImport {
		require.Equal(t, complete, first(i.add(&big)))
		big.of.shard++
	}
	require.Equal(t, refused, first(i.add(&big)))
	require.NotNil(t, i.take(transfer{2, 1}))
	require.Equal(t, complete, first(i.add(&big)))
	_, err := readPart(append((&part{of: big.of, to: 4, total: maxImport + 1}).payload()[0], 1))
	require.Error(t, err)
}

func first(v verdict, _ string) verdict { return v }

// FuzzReadPart: every input is rejected, or is a part that encodes to the same bytes.
func FuzzReadPart(f *testing.F) {
	for _, p := range []part{
		{of: transfer{3, 9}, to: 4},
		{of: transfer{1 << 16, 1 << 63}, to: 1 << 40, total: maxImport, offset: maxImport - 2, data: []byte("ab")},
	} {
		payload := p.payload()
		f.Add(append(payload[0], payload[1]...))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		p, err := readPart(b)
		if err != nil {
			return
		}
		payload := p.payload()
		require.Equal(t, b, append(payload[0], payload[1]...))
		var i imports
		said, _ := i.add(&p)
		require.Equal(t, p.to > 0 && p.total > 0 && len(p.data) == p.total, said == complete)
	})
}
