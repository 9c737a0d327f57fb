package consensus

import (
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leasecache/leasecache/internal/tick"
	"github.com/leasecache/leasecache/shard"
	"github.com/leasecache/leasecache/shard/consensus/internal/raftio"
	"github.com/leasecache/leasecache/shard/control"
)

const (
	// dutiesEvery is how often the leader looks for proposals to repeat. Entries, requests and the
	// end of a session wake it by themselves.
	dutiesEvery = 250 * time.Millisecond
	// futuresLimit is how long a leader that ends waits for raft's results.
	futuresLimit = 100 * time.Millisecond
	// queueLimit is how long an entry waits for raft's main goroutine, which may wait for the disk.
	queueLimit = time.Second
)

// leader is the loop that works while this node leads. Another leader may overtake its
// decisions at any time, so every entry says what it was decided on.
type leader struct {
	n            *Node
	mu           sync.Mutex // guards the changes of grantor against keeps; it is taken after the lock of the State
	grantor      control.Grantor
	awaited      []string  // as last logged
	handedOver   time.Time // see handsOver
	events       clusterEvents
	term         uint64         // in which this node leads, as far as it knows; 0: it does not
	leads        bool           // its Term entry was applied here
	loggedLeads  bool           // leads as last logged
	proposedTerm time.Time      // when Term was proposed
	looked       time.Time      // the last call of duties
	expiry       time.Duration  // from the last step until a session expires; 0: none does
	futures      sync.WaitGroup // goroutines that wait for raft's results
	queue        proposalQueue
}

// collect queues an entry that a node wants to be agreed on. It does not wait, as its callers read connections or watch a session.
func (l *leader) collect(e control.Entry) {
	l.queue.add(e)
	l.n.wakeLeader()
}

func (l *leader) run() {
	defer l.awaitFutures()
	for {
		var duties <-chan time.Time
		if l.term != 0 {
			duties = time.After(l.next())
		}
		select {
		case <-duties:
		case <-l.n.raft.LeaderCh():
		case <-l.n.leaderWake:
		case <-l.n.ended:
			return
		}
		l.step()
	}
}

// next returns when something is due without a wake-up.
func (l *leader) next() time.Duration {
	in := tick.Next(dutiesEvery)
	if l.expiry != 0 {
		in = min(in, l.expiry)
	}
	return max(l.queue.nextDue(in), time.Millisecond)
}

// awaitFutures waits a moment for raft's results: a shutdown leaves some futures without one.
func (l *leader) awaitFutures() {
	done := make(chan struct{})
	go func() {
		l.futures.Wait()
		close(done)
	}()
	select {
	case <-done:
	case <-time.After(futuresLimit):
	}
}

func (l *leader) step() {
	defer l.logLeadership()
	l.expiry = 0
	term := l.n.raft.CurrentTerm()
	if !l.n.leads() || l.n.raft.CurrentTerm() != term {
		l.depose(0)
		return
	}
	if term != l.term {
		l.depose(term)
	}
	if !l.leads && time.Since(l.proposedTerm) > queueLimit && l.clusterExists() {
		l.proposedTerm = time.Now()
		f := l.submit(control.Term{Term: term, Node: l.n.id.Node})
		l.futures.Go(func() { l.announce(f) })
	}
	var duties []control.Entry
	sessions := 0
	voters := l.n.voterIDs()
	l.n.fsm.view(func(st *control.State) {
		sessions = len(st.Sessions)
		duties = l.duties(st, voters)
	})
	l.events.log(l.n.cfg.Logger)
	for _, e := range duties {
		l.queue.add(e)
	}
	l.proposeQueued(sessions)
}

// clusterExists reports whether Init was applied. An earlier Term would be refused, and its repetition would delay the first shards.
func (l *leader) clusterExists() (exists bool) {
	l.n.fsm.view(func(st *control.State) { exists = st.Cluster != "" })
	return exists
}

// proposeQueued proposes the renewals before all else. Raft writes entries with one sync only if their proposers wait at the same time, so each
// request gets a goroutine. They need no order, because each names what it was decided on.
func (l *leader) proposeQueued(sessions int) {
	renewals, requests := l.queue.take(sessions, l.n.io.SlowWrite())
	if len(renewals) > 0 {
		l.submit(control.Renew{Renewals: renewals}) // nothing waits for the result
	}
	for _, r := range requests {
		l.futures.Go(func() {
			l.announce(l.submit(r.entry))
			if l.queue.done(r) {
				l.n.wakeLeader()
			}
		})
	}
}

// logLeadership logs changes of the leader, the first thing to look for after a failure.
func (l *leader) logLeadership() {
	if l.leads == l.loggedLeads {
		return
	}
	l.loggedLeads = l.leads
	if l.leads {
		l.n.cfg.Logger.Info("this node is the leader", "term", l.term)
	} else {
		l.n.cfg.Logger.Info("this node has stopped being the leader")
	}
}

// duties returns what to propose by the State, whose lock is held, so the clock is read after
// the State's entries were applied.
//
// The Grantor starts when this node has applied its own Term entry, not when raft reports that
// it leads (see Grantor.Elected):
//
//	1 Raft reports that B leads. 2 B has not applied the last entries of A's term yet, and
//	  counts all sessions from what it knows. 3 One of those entries registers C, which serves
//	  already. 4 B assigns C's shards to others, as if they had no owner.
func (l *leader) duties(st *control.State, voters []string) []control.Entry {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := l.n.cfg.Clock().Mono
	gap := time.Since(l.looked) // it only makes waits longer, so it needs no checked clock
	if gap > 2*dutiesEvery {
		l.grantor.Paused(gap - dutiesEvery)
	}
	l.looked = time.Now()
	switch {
	case st.Term > l.term || (st.Term == l.term && st.Leader != l.n.id.Node):
		l.leads = false // another node leads
		l.grantor.Deposed()
		return nil
	case st.Term < l.term:
		return nil
	case !l.leads:
		l.leads = true
		l.grantor.Elected(now, st)
		l.grantor.Await(l.n.noteAbsent(now, st))
		l.events = clusterEvents{lost: make(map[shard.Session]bool)}
	}
	if l.n.gauges.suspended.Load() && l.n.io.SlowWrite() > 0 {
		l.grantor.Stalled(now, gap)
		return nil
	}
	l.grantor.Slow = l.n.io.SlowNodes()
	l.grantor.Applied(now, st)
	if l.handsOver(l.grantor.Unheard(now, st, voters)) {
		return nil
	}
	duties := l.grantor.Duties(now, st)
	l.expiry = l.grantor.NextExpiry(now, st)
	l.events.look(st, duties)
	l.logAwaited(l.grantor.Awaited(now, st))
	return duties
}

// keeps reports whether an entry would release the last copies of durable values. Any goroutine may call it.
func (l *leader) keeps(e control.Entry) (keeps bool) {
	if release, ok := e.(control.Release); ok {
		l.n.fsm.view(func(st *control.State) {
			l.mu.Lock()
			defer l.mu.Unlock()
			keeps = l.grantor.Keeps(l.n.cfg.Clock().Mono, st, release)
		})
	}
	return keeps
}

// handsOver reports whether the other nodes cannot reach this leader, so that it must end no session. It transfers the leadership
// at most once a minute, and gives up after a minute, because each election lets all sessions count anew:
//
//	1 A voter is dead, and another one cannot reach the leader. 2 Each transfer fails. 3 The dead node keeps its shards for ever.
func (l *leader) handsOver(unheard time.Duration) bool {
	if unheard == 0 || unheard >= control.SilentWait {
		return false
	}
	if unheard < control.SilentWait/2 && time.Since(l.handedOver) >= control.SilentWait {
		l.handedOver = time.Now()
		l.futures.Go(func() {
			l.n.cfg.Logger.Warn("most voters follow this leader, but their renewals do not arrive; handing the leadership over",
				"cure", "check that the other nodes can connect to this node's cluster port")
			l.n.transferLeadership()
		})
	}
	return true
}

func (l *leader) logAwaited(nodes []string) {
	if len(nodes) > 0 && !slices.Equal(nodes, l.awaited) {
		l.n.cfg.Logger.Warn("waiting for nodes that may have the only copies of durable values; their shards are not served meanwhile",
			"node", strings.Join(nodes, ","), "cure", "start them, or give them up with `leasectl forget`")
	}
	l.awaited = nodes
}

func (l *leader) depose(term uint64) {
	l.term, l.leads, l.proposedTerm = term, false, time.Time{}
	l.mu.Lock()
	l.grantor.Deposed()
	l.mu.Unlock()
	if term == 0 {
		l.queue.clear() // the senders repeat them at the next leader
	}
}

// leads reports whether raft elected this node and it can write, so that it can agree on something.
func (n *Node) leads() bool { return n.raft.State() == raft.Leader && n.io.DiskError() == nil }

// submit returns when raft has taken an entry, or nil if it was not proposed. A node that has ended proposes nothing:
//
//	1 The leader's disk hangs, and requests pile up. 2 The node ends; raft's main goroutine ends in a
//	  write of its term (see raftio). 3 Each request would wait queueLimit for that goroutine, while
//	  the data directory stays locked.
func (l *leader) submit(e control.Entry) raft.Future {
	if l.n.isEnded() {
		return nil
	}
	data, err := encode(e)
	if err != nil {
		l.n.cfg.Logger.Error("dropped an invalid entry", "error", err)
		return nil
	}
	return l.n.raft.Apply(data, queueLimit+l.n.io.SlowWrite())
}

// announce waits for a result of submit.
func (l *leader) announce(f raft.Future) {
	if f != nil && raftio.Await(f, l.n.ended) == nil {
		l.n.announceCommit()
	}
}

// announceCommit informs other nodes at once that an entry was agreed on. They learn it
// with the next entry or heartbeat, within 100 ms, and the first intent of an epoch waits for that,
// and so does a shard that moves, whose gate is closed. So an empty entry follows. Nothing
// waits for renewals.
func (n *Node) announceCommit() { wake(n.commitWake) }

// announceCommits proposes the empty entries, one for all commits since the last.
func (n *Node) announceCommits() {
	for {
		select {
		case <-n.commitWake:
		case <-n.ended:
			return
		}
		if len(n.servers()) > 1 {
			n.raft.Barrier(requestLimit) // the result does not matter
		}
	}
}
