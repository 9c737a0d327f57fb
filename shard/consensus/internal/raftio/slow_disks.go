package raftio

import (
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// A leader knows the speed of its own disk from its writes, and that of the others from the time that they take to acknowledge entries. So it
// needs no messages for that.

// peerDisks has what this node has seen of the others while it led.
type peerDisks struct {
	mu sync.Mutex
	of map[raft.ServerID]*peerDisk
}

type peerDisk struct {
	term    uint64
	writes  latency
	stored  atomic.Uint64 // the last entry that it has acknowledged; 0 after a failure
	awaited *pendingBeat  // used only by raft's goroutine for the heartbeats of this term
}

func (d *peerDisk) quickerThan(limit time.Duration) bool {
	return d.stored.Load() != 0 && max(d.writes.usual(), d.writes.last()) < limit
}

// get forgets what it knew in earlier terms.
func (p *peerDisks) get(id raft.ServerID, term uint64) *peerDisk {
	p.mu.Lock()
	defer p.mu.Unlock()
	d := p.of[id]
	if d != nil && d.term == term {
		return d
	}
	next := &peerDisk{term: term}
	if d == nil || d.term < term {
		p.of[id] = next
	}
	return next
}

// SlowWrite returns how long this node's writes take if that is slow, and otherwise 0.
func (a *Adapter) SlowWrite() time.Duration {
	if took := a.writes.latency.usual(); took >= slowWrite {
		return took
	}
	return 0
}

// SlowNodes returns the nodes whose disks are slow, or have not shown their speed yet. Only the leader knows that of others.
func (a *Adapter) SlowNodes() (slow []string) {
	for _, s := range a.others() {
		if d := a.disks.get(s.ID, a.raft.Load().CurrentTerm()); !d.quickerThan(slowWrite) {
			slow = append(slow, string(s.ID))
		}
	}
	if a.SlowWrite() > 0 {
		slow = append(slow, a.opts.Node)
	}
	return slow
}

var errYielded = errors.New("this node has given up the lead, because its disk is slow")

// yieldIfSlow returns an error if this leader must send nothing more in its term, so that another node is elected. Raft's own transfer would
// wait for the slow disk, and refuse all renewals meanwhile.
func (a *Adapter) yieldIfSlow(header raft.RPCHeader, term uint64) error {
	if a.yielded.Load() >= term {
		return errYielded
	}
	own := a.SlowWrite()
	if errors.Is(a.DiskError(), errSlowDisk) {
		own = a.writes.latency.last()
	}
	if own == 0 {
		return nil
	}
	next, ok := a.successor(term, own)
	if !ok {
		return nil
	}
	if a.yielded.Swap(term) != term {
		a.opts.Logger.Warn("the disk of the data directory is slow; this node gives up the lead", "write", own.Round(time.Millisecond), "to", next.ID)
		_ = a.trans.TimeoutNow(next.ID, next.Address, &raft.TimeoutNowRequest{RPCHeader: header}, new(raft.TimeoutNowResponse)) // it only saves time
	}
	return errYielded
}

// successor returns the quick voter with the longest log, if the quick voters are a majority. Otherwise any leader would wait for a slow disk.
func (a *Adapter) successor(term uint64, own time.Duration) (next raft.Server, ok bool) {
	voters, quick, longest := 1, 0, uint64(0)
	for _, s := range a.others() {
		if s.Suffrage != raft.Voter {
			continue
		}
		voters++
		d := a.disks.get(s.ID, term)
		stored := d.stored.Load()
		if !d.quickerThan(min(slowWrite, own/2)) {
			continue
		}
		quick++
		if stored > longest {
			next, longest = s, stored
		}
	}
	return next, quick > voters/2
}

// pendingBeat is a heartbeat that its follower has not answered yet.
type pendingBeat struct {
	done chan struct{}
	resp raft.AppendEntriesResponse
	err  error
}

// beatPatiently sends a heartbeat. A follower answers that only between its writes, and raft's leader steps down if a majority is silent for
// clusterTimeout, so slow disks would end every term. Until the request fails, raft therefore gets a reply in the follower's place.
//
// That is safe: the reply to a heartbeat commits nothing, and no rule rests on the leader's belief that it leads.
func (d *peerDisk) beatPatiently(resp *raft.AppendEntriesResponse, send func(*raft.AppendEntriesResponse) error) error {
	if d.awaited == nil {
		beat := &pendingBeat{done: make(chan struct{})}
		d.awaited = beat
		go func() {
			defer close(beat.done)
			beat.err = send(&beat.resp)
		}()
	}
	select {
	case <-d.awaited.done:
		beat := d.awaited
		*resp, d.awaited = beat.resp, nil
		return beat.err
	case <-time.After(heartbeatEvery):
		*resp = raft.AppendEntriesResponse{Term: d.term, Success: true}
		return nil
	}
}
