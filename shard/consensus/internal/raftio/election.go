package raftio

import (
	"errors"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// election gives a candidate more time while a node that has promised its vote is writing that. Candidate and voter each need three writes:
//
//	1 A write takes 200 ms. 2 The candidate's time is up before the vote arrives. 3 It begins the next term, and so on for ever.
//
// The timeout stays short at all other times, so a lost leader is replaced quickly.
type election struct {
	mu       sync.Mutex
	promised map[raft.ServerID]bool // by a pre-vote
	asking   int                    // how many of those are being asked for their vote
	timer    *time.Timer            // nil unless the timeout is extended
	tooEarly bool                   // a voter still had a leader. It may be quicker than those that have promised, so the next term is worth more
	slowTerm uint64                 // the last one in which a vote was slow
}

const (
	slowElectionTimeout = 15 * time.Second
	voteAttempts        = 3 // of Network.Timeout each
)

// RequestPreVote extends the timeout before raft learns of the promise, and begins to write.
func (t orderedTransport) RequestPreVote(id raft.ServerID, to raft.ServerAddress, args *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	err := t.NetworkTransport.RequestPreVote(id, to, args, resp)
	if r := t.raft.Load(); err != nil || !resp.Granted || r == nil || r.State() != raft.Candidate {
		return err
	}
	e := &t.election
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.timer == nil {
		e.promised, e.timer = make(map[raft.ServerID]bool), time.AfterFunc(writeStep, t.endExtension)
		t.setElectionTimeout(slowElectionTimeout)
	}
	e.promised[id] = true
	return nil
}

// RequestVote asks again if a promised vote takes longer than a request may. The voter then repeats its answer.
func (t orderedTransport) RequestVote(id raft.ServerID, to raft.ServerAddress, args *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	e, attempts, began := &t.election, 1, time.Now()
	e.mu.Lock()
	promised := e.promised[id]
	if promised {
		e.asking, attempts = e.asking+1, voteAttempts
	}
	e.mu.Unlock()
	err := t.NetworkTransport.RequestVote(id, to, args, resp)
	for ; attempts > 1 && err != nil && t.raft.Load().State() == raft.Candidate; attempts-- {
		err = t.NetworkTransport.RequestVote(id, to, args, resp)
	}
	e.mu.Lock()
	if promised {
		e.asking--
	}
	e.tooEarly = e.tooEarly || e.timer != nil && err == nil && resp.Term < args.Term
	if err == nil && time.Since(began) >= 3*slowWrite {
		e.slowTerm = max(e.slowTerm, args.Term)
	}
	e.mu.Unlock()
	if promised {
		t.endExtension()
	}
	return err
}

// awaitsVoteOf reports whether a node has promised its vote in the present election. It gets no promise in return:
//
//	1 A has B's promise, and writes its term. 2 B's time is up, and it asks A. 3 A agrees after its writes. 4 Each has voted for itself.
func (e *election) awaitsVoteOf(id raft.ServerID) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.promised[id]
}

func (e *election) wasSlow(term uint64) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.slowTerm == term
}

// endExtension restores the timeout, unless the election is still waiting for a disk.
func (a *Adapter) endExtension() {
	e := &a.election
	e.mu.Lock()
	defer e.mu.Unlock()
	switch {
	case e.timer == nil:
	case a.raft.Load().State() == raft.Candidate && !e.tooEarly && (e.asking > 0 || a.writes.latency.writing()):
		e.timer.Reset(writeStep)
	default:
		e.timer.Stop()
		e.promised, e.timer, e.tooEarly = nil, nil, false
		a.setElectionTimeout(clusterTimeout)
	}
}

// setElectionTimeout sets Raft's election timeout. It also restarts the timer of a candidate, and makes a follower look for its leader
// at once. Raft has no call for that, but does both when its heartbeat timeout gets shorter.
func (a *Adapter) setElectionTimeout(to time.Duration) {
	r := a.raft.Load()
	wanted := r.ReloadableConfig()
	wanted.ElectionTimeout = to
	longer := wanted
	longer.HeartbeatTimeout++
	longer.ElectionTimeout++
	if err := errors.Join(r.ReloadConfig(longer), r.ReloadConfig(wanted)); err != nil {
		a.opts.Logger.Error("cannot set raft's election timeout", "error", err)
	}
}
