package raftio

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leasecache/leasecache/internal/tick"
)

const (
	// heartbeatEvery is the longest time between two messages to a follower that replies. One can be
	// 300 ms late before either side reaches clusterTimeout.
	heartbeatEvery = 200 * time.Millisecond
	// heartbeatStep rounds that time down, so that one wake-up serves all followers.
	heartbeatStep = 50 * time.Millisecond
)

// heartbeats paces a leader's messages to its followers. By itself raft sends each of them 13
// heartbeats a second, and as many messages with the commit index, which is most of the work of an idle
// cluster. Here a heartbeat waits until it is needed, and carries the commit index, so that commitTimeout
// can be long.
//
// Every message is sent, and every reply is the follower's: to raft this is a network with delays.
type heartbeats struct {
	ended <-chan struct{}
	// resend makes raft send entries again, to a follower that has missed some. It must not block.
	resend func()

	mu        sync.Mutex
	log       commitSource // nil until raft has started
	followers map[raft.ServerID]followerProgress
	changed   chan struct{} // closed when a heartbeat may have become due; nil if none waits
}

// commitSource is a raft.Raft.
type commitSource interface {
	CommitIndex() uint64
	CurrentTerm() uint64
}

// followerProgress is what a follower has acknowledged in one term of this leader.
type followerProgress struct {
	term             uint64
	match, matchTerm uint64    // its log is the leader's up to this entry
	commit           uint64    // it knows that this entry is committed
	due              time.Time // of the next heartbeat
	missed           bool      // the last entries did not reach it
}

func newHeartbeats(ended <-chan struct{}, resend func()) *heartbeats {
	return &heartbeats{ended: ended, resend: resend, followers: make(map[raft.ServerID]followerProgress)}
}

func (h *heartbeats) start(log commitSource) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.log = log
}

// committed sends the heartbeats at once, because the commit index has grown.
func (h *heartbeats) committed() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.wakeLocked()
}

func (h *heartbeats) wakeLocked() {
	if h.changed != nil {
		close(h.changed)
		h.changed = nil
	}
}

func isHeartbeat(req *raft.AppendEntriesRequest) bool {
	return req.PrevLogEntry == 0 && len(req.Entries) == 0 && req.LeaderCommitIndex == 0
}

func (h *heartbeats) missed(id raft.ServerID) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.followers[id].missed
}

// awaitReturn holds back the entries for a follower that has missed some, until it answers a heartbeat. Raft doubles its pause after each failure,
// so a node that was down for half a minute would get its first entries up to 10 s after its start.
func (h *heartbeats) awaitReturn(id raft.ServerID, leads func() bool) {
	for h.missed(id) && leads() {
		select {
		case <-time.After(heartbeatStep):
		case <-h.ended:
			return
		}
	}
}

// send sends one of raft's messages by call, which reports whether the follower accepted it.
func (h *heartbeats) send(to raft.ServerID, req *raft.AppendEntriesRequest, call func(*raft.AppendEntriesRequest) (bool, error)) error {
	heartbeat := isHeartbeat(req)
	if heartbeat {
		req = h.await(to, *req) // a copy: raft uses its request again
	}
	sent := time.Now()
	accepted, err := call(req)

	h.mu.Lock()
	defer h.mu.Unlock()
	f := h.followers[to]
	if req.Term < f.term {
		return err
	}
	if req.Term > f.term || err == nil && !accepted {
		f = followerProgress{term: req.Term}
	}
	switch {
	case !heartbeat:
		f.missed = err != nil
	case err == nil && f.missed:
		f.missed = false
		h.resend()
	}
	if err == nil && accepted {
		f.accept(req, sent)
	}
	h.followers[to] = f
	if h.commitFor(f) > f.commit { // the majority was faster than this follower
		h.wakeLocked()
	}
	return err
}

func (f *followerProgress) accept(req *raft.AppendEntriesRequest, sent time.Time) {
	last, term := req.PrevLogEntry, req.PrevLogTerm
	if n := len(req.Entries); n > 0 {
		last, term = req.Entries[n-1].Index, req.Entries[n-1].Term
	}
	if last > f.match {
		f.match, f.matchTerm = last, term
	}
	f.commit = max(f.commit, min(req.LeaderCommitIndex, last))
	if due := sent.Add(heartbeatEvery - tick.Past(sent.UnixNano(), heartbeatStep)); due.After(f.due) {
		f.due = due
	}
}

// await returns a heartbeat when it is due, or when it can announce a commit.
func (h *heartbeats) await(to raft.ServerID, req raft.AppendEntriesRequest) *raft.AppendEntriesRequest {
	for {
		h.mu.Lock()
		f := h.followers[to]
		commit := h.commitFor(f)
		if h.changed == nil {
			h.changed = make(chan struct{})
		}
		changed := h.changed
		h.mu.Unlock()

		wait := time.Until(f.due)
		switch {
		case f.term != req.Term:
			return &req
		case commit > f.commit:
			req.PrevLogEntry, req.PrevLogTerm, req.LeaderCommitIndex = f.match, f.matchTerm, commit
			return &req
		case wait <= 0:
			return &req
		}
		select {
		case <-changed:
		case <-time.After(wait):
		case <-h.ended:
			return &req
		}
	}
}

// commitFor returns the commit index that a follower may get, or 0; mu is held. It is not above what the
// follower has acknowledged, as entries of an older leader may follow there. The term is read after the
// index:
//
//	1 Of five nodes only n2 acknowledges entry 8 of term 5. 2 The leader of term 6 replaces it on this
//	  node, and commits its own 8. 3 A heartbeat of term 5 still waits here. With the index 8, n2 would
//	  apply an entry that was never agreed on.
func (h *heartbeats) commitFor(f followerProgress) uint64 {
	if h.log == nil {
		return 0
	}
	commit := h.log.CommitIndex()
	if h.log.CurrentTerm() != f.term {
		return 0
	}
	return min(commit, f.match)
}
