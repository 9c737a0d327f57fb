package consensus

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/leasecache/leasecache/shard"
	"github.com/leasecache/leasecache/shard/consensus/internal/raftio"
	"github.com/leasecache/leasecache/shard/control"
)

// A warm restart is a move of shards to the next process of the same node. A node whose shards no other can take saves
// their values, and does not release its session. The next process ends that session by one entry, which gives it the shards
// at their very next epochs; only then does its Host use the values. If it comes too late, the session has expired like that of a
// dead node.
//
// The entry is an Expire, which every release knows, or a Resume if keys are durable. Its proposer need not wait, because a
// Mark exists only after the gates of its session were closed for good. That stays true for a copy of it.

// Mark is what a process that has stopped serving leaves for the next one.
type Mark struct {
	Cluster, Birth string
	Session        shard.Session
	Quiet          control.Quiet // for a stop that had no majority to agree on it
}

// Mark returns the mark of a node whose Host has stopped serving for good, with the shards that had no outstanding
// writer. ok is false if the shards should go to other nodes.
func (n *Node) Mark(quiet []shard.ID) (m Mark, ok bool) {
	m = n.DirectoryMark()
	m.Session = shard.Session(n.stranded.Load())
	m.Quiet.Session = m.Session
	n.fsm.view(func(st *control.State) {
		for _, id := range quiet {
			if s := &st.Shards[id]; s.Session == m.Session && s.Noted != (shard.Note{}) {
				m.Quiet.Items = append(m.Quiet.Items, control.QuietShard{Shard: id, Epoch: s.Epoch, Notes: s.Notes})
			}
		}
	})
	return m, m.Session != 0 && !n.cfg.LeaveOnStop && !n.isRemoved()
}

// IsResuming reports whether this process has loaded durable values, and their session may still be live.
func (n *Node) IsResuming() bool { return n.unclaimed.Load() && n.recovery.hasValues() }

// HasDurable reports whether this node knows of durable prefixes.
func (n *Node) HasDurable() (has bool) {
	n.fsm.view(func(st *control.State) { has = st.HasDurable() })
	return has
}

// HasLastCopies reports, after the drain of a stop, whether some durable values are on no other node that stays.
func (n *Node) HasLastCopies() bool { return n.lastCopies.Load() }

// KeepSession makes Stop leave the session of a Mark for the next process.
func (n *Node) KeepSession(m Mark) { n.keptSession.Store(uint64(m.Session)) }

var errForeignMark = errors.New("they belong to another data directory")

// DirectoryMark returns a mark that identifies this node's data directory, and names no session. Call it
// after Enter.
func (n *Node) DirectoryMark() Mark { return Mark{Cluster: n.id.Cluster, Birth: n.id.Birth} }

// CheckOwner returns an error unless m was made in the same data directory as owner.
func (m Mark) CheckOwner(owner Mark) error {
	if m.Cluster != owner.Cluster || m.Birth != owner.Birth {
		return errForeignMark
	}
	return nil
}

// WasAlone reports whether the log on the disk names no other node. Call it after Enter and before Run.
func (n *Node) WasAlone() (bool, error) {
	if n.id.Phase != member {
		return n.id.Phase == forming, nil
	}
	stored, err := n.replayDisk()
	return err == nil && len(stored.voters.Servers) <= 1, err
}

// IsOnlyNode is WasAlone, unless this node has just formed a cluster for which others wait. Call it after Enter and before Run.
func (n *Node) IsOnlyNode() bool {
	if n.id.Phase == forming && len(n.cfg.Join) > 0 {
		return n.cfg.BootstrapExpect == 1
	}
	alone, _ := n.WasAlone() // Run reports the error
	return alone
}

// StoredUsers returns the document of users in the log on the disk. It is not known for a node that has just joined, or whose log
// cannot be read. Call it after Enter and before Run.
func (n *Node) StoredUsers() (document string, known bool) {
	if n.id.Phase != member {
		return "", n.id.Phase == forming
	}
	stored, err := n.replayDisk()
	if err != nil { // Run reports it
		return "", false
	}
	return stored.st.Users.Document, stored.last > 0
}

func (n *Node) replayDisk() (*replayed, error) {
	d, err := raftio.OpenDisk(n.cfg.Dir, n.cfg.Logger)
	if err != nil {
		return nil, err
	}
	defer d.Close()
	return replay(d)
}

// Resume makes Run claim the shards of a former process. Call it after Enter and before Run. After an error the values of that
// process must not be loaded.
func (n *Node) Resume(m Mark) error {
	if err := m.CheckOwner(n.DirectoryMark()); err != nil {
		return err
	}
	n.resumed = m
	n.unclaimed.Store(true)
	return nil
}

// noteAbsent returns what this node has found at its first session or election.
func (n *Node) noteAbsent(now control.Mono, st *control.State) control.Absent {
	n.absentOnce.Do(func() {
		if !n.crashes.last || n.IsResuming() {
			n.absent = control.NewAbsent(now, st)
		}
	})
	return n.absent
}

// awaitResume delays a stop until the marked session has ended, for at most a third of the time for moves. Without that:
//
//	1 A process loads the saved rows, which deletes their file. 2 It stops before it has a shard, so it saves nothing.
func (n *Node) awaitResume(ctx context.Context) {
	end := time.Now().Add(time.Until(drainBy(ctx)) / 3)
	for n.unclaimed.Load() && !n.isEnded() && ctx.Err() == nil && time.Now().Before(end) {
		time.Sleep(retryAfter)
	}
}

// checkResumed ends awaitResume. The agent has a session, so its state is newer than the mark, and opens its shards next.
func (a *agent) checkResumed() {
	if a.n.unclaimed.Load() {
		a.n.fsm.view(func(st *control.State) { a.n.unclaimed.Store(len(a.n.claimable(st)) > 0) })
	}
}

// resume returns the next entry by which this process takes over the marked session, or nil.
func (a *agent) resume(st *control.State) control.Entry {
	m := &a.n.resumed
	former := st.Sessions[m.Session]
	if a.session == 0 || former.Node != a.n.id.Node || former.Life == a.n.life {
		return nil
	}
	if slices.ContainsFunc(m.Quiet.Items, func(q control.QuietShard) bool {
		s := &st.Shards[q.Shard]
		return s.Session == m.Session && s.Epoch == q.Epoch && s.Notes == q.Notes && s.Noted != (shard.Note{})
	}) {
		return m.Quiet
	}
	if st.HasDurable() {
		return a.resumeDurable(st, m.Session)
	}
	end := control.Expire{Session: m.Session, Seq: former.Seq}
	for i := range st.Shards {
		if s := &st.Shards[i]; s.Session == m.Session {
			end.Owners = append(end.Owners, control.Assignment{Shard: shard.ID(i), Epoch: s.Epoch, To: a.session})
		}
	}
	return end
}
