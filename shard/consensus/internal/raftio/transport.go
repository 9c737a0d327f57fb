package raftio

import (
	"cmp"
	"io"
	"strings"

	"github.com/hashicorp/raft"
)

// orderedTransport makes raft's main goroutine handle heartbeats like all other messages.
//
// With raft's own handler, the connection's goroutine handles a heartbeat, beside the main one
// (hashicorp/raft#695):
//
//	1 The leader of term 5 appends an entry; its main goroutine is about to store it.
//	2 A heartbeat of the leader of term 6 arrives: its goroutine raises the term.
//	3 The main goroutine stores the entry under term 6: now two leaders of one term exist, and
//	  logs that differ under the same index and term.
//
// It embeds the transport itself and not raft.Transport: raft looks for RequestPreVote, and
// without it silently omits pre-votes.
type orderedTransport struct {
	*raft.NetworkTransport
	*Adapter
	// requests has those of other nodes; see deliver.
	requests chan raft.RPC
}

func (orderedTransport) SetHeartbeatHandler(func(raft.RPC)) {}

// AppendEntries sends nothing while this node cannot write. Heartbeats do not need the disk, so a leader
// whose disk hangs would lead for ever (hashicorp/raft#503).
func (t orderedTransport) AppendEntries(id raft.ServerID, to raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	disk := t.disks.get(id, args.Term)
	send := func(resp *raft.AppendEntriesResponse) error {
		return t.beats.send(id, args, func(req *raft.AppendEntriesRequest) (bool, error) {
			if err := cmp.Or(t.yieldIfSlow(req.RPCHeader, req.Term), t.writes.err()); err != nil {
				return false, err
			}
			if len(req.Entries) > 0 {
				defer disk.writes.measure()()
			}
			err := t.NetworkTransport.AppendEntries(id, to, req, resp)
			if err != nil {
				disk.stored.Store(0)
			} else if n := len(req.Entries); n > 0 && resp.Success {
				disk.stored.Store(req.Entries[n-1].Index)
			}
			return resp.Success, err
		})
	}
	if !isHeartbeat(args) {
		t.beats.awaitReturn(id, func() bool { return t.leads(id, args.Term) })
		return send(resp)
	}
	// A follower that is gone does not count as slow, so a leader that is cut off steps down.
	replies := disk.stored.Load() != 0 || t.election.wasSlow(args.Term) && !t.beats.missed(id)
	slow := t.election.wasSlow(args.Term) || max(t.writes.latency.last(), disk.writes.usual()) >= slowWrite
	if disk.awaited != nil || replies && slow {
		return disk.beatPatiently(resp, send)
	}
	return send(resp)
}

// InstallSnapshot succeeds if the follower has the snapshot's entries already (guardedSnaps). After an error raft
// would send the same snapshot again, and no entries.
func (t orderedTransport) InstallSnapshot(id raft.ServerID, to raft.ServerAddress, args *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader) error {
	err := t.NetworkTransport.InstallSnapshot(id, to, args, resp, data)
	if err != nil && strings.Contains(err.Error(), errOldSnapshot.Error()) { // raft sends errors as text
		resp.Success = true
		return nil
	}
	return err
}

func (t orderedTransport) Consumer() <-chan raft.RPC { return t.requests }

// deliver passes the requests of other nodes to raft, until ended is closed.
func (t orderedTransport) deliver(r *raft.Raft, ended <-chan struct{}) {
	for {
		select {
		case rpc := <-t.NetworkTransport.Consumer():
			switch req := rpc.Command.(type) {
			case *raft.AppendEntriesRequest:
				skipApplied(req, r.AppliedIndex())
			case *raft.RequestPreVoteRequest:
				if t.election.awaitsVoteOf(raft.ServerID(req.ID)) {
					rpc.Respond(&raft.RequestPreVoteResponse{RPCHeader: raft.RPCHeader{ProtocolVersion: req.ProtocolVersion}, Term: req.Term}, nil)
					continue
				}
			}
			select {
			case t.requests <- rpc:
			case <-ended:
				return
			}
		case <-ended:
			return
		}
	}
}

// skipApplied removes the entries that this node has applied from a request, which spares raft their comparison. Every leader that
// raft accepts has the same ones. Raft looks for them in the log alone:
//
//	1 n2 has a snapshot of 121, and after it 122 to 124, which were never agreed on. 2 A new leader sends its own
//	  122, which follows 121. 3 Raft does not find 121 in the log, and rejects the entry. 4 The leader tries older
//	  entries and then its snapshot, which is no newer: n2 never catches up.
//
// It also lowers the commit index to the request's last entry, as entries of an older leader may follow there.
func skipApplied(req *raft.AppendEntriesRequest, applied uint64) {
	req.LeaderCommitIndex = min(req.LeaderCommitIndex, req.PrevLogEntry+uint64(len(req.Entries)))
	if req.PrevLogEntry <= applied {
		req.Entries = req.Entries[min(applied-req.PrevLogEntry, uint64(len(req.Entries))):]
		req.PrevLogEntry, req.PrevLogTerm = 0, 0 // raft does not check this one
	}
}
