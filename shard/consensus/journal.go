package consensus

import (
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/leasecache/leasecache/shard"
	"github.com/leasecache/leasecache/shard/control"
)

// A process takes over the roles of each former session whose durable values its Host has loaded.

// JournalDir is the directory of the journal, within the data directory.
const JournalDir = "durable-journal"

// Journal describes the journal of a node. The Host stores it with the values.
type Journal struct {
	ID control.JournalID
	// Unclean means that its log had a damaged or torn end, so it may lack the last changes.
	Unclean bool `json:",omitempty"`

	// Saved is a session of 0.15.0, whose file had so many shards, counted from the first.
	Saved       shard.Session `json:",omitempty"`
	SavedShards int           `json:",omitempty"`
}

func newJournal() Journal { return Journal{ID: 1 + rand.N[control.JournalID](math.MaxUint32)} }

// Journal returns the argument of Claim, or else a new journal, with the mark that ties it to this directory.
func (n *Node) Journal() (Journal, Mark) {
	return n.journal, Mark{Cluster: n.id.Cluster, Birth: n.id.Birth}
}

// Claim says that the Host has loaded a journal. Call it after Enter and before Run.
func (n *Node) Claim(j Journal) {
	n.journal, n.hasLoaded = j, true
	n.unclaimed.Store(true)
}

// loadedShards returns for how many shards, counted from the first, a former session has put its values into this journal.
func (n *Node) loadedShards(st *control.State, id shard.Session) int {
	switch s := st.Sessions[id]; {
	case s.Node != n.id.Node, s.Life == n.life:
	case id == n.journal.Saved:
		return n.journal.SavedShards
	case s.Journal() == n.journal.ID:
		return len(st.Shards)
	}
	return 0
}

// claimable returns the former sessions that this process will take over.
func (n *Node) claimable(st *control.State) (sessions []shard.Session) {
	for id := range st.Sessions {
		if id == n.resumed.Session || n.loadedShards(st, id) > 0 {
			sessions = append(sessions, id)
		}
	}
	return sessions
}

// uncleanWait is how long a node with an unclean journal waits for the nodes with the other copies.
const uncleanWait = 10 * time.Second

// resumeDurable returns the entry that takes over a session whose process has ended, or nil if that must wait.
func (a *agent) resumeDurable(st *control.State, from shard.Session) control.Entry {
	if a.draining { // the next process takes over in its place
		return nil
	}
	resume := control.Resume{From: from, To: a.session, Loaded: uint64(a.n.loadedShards(st, from))}
	if !a.n.journal.Unclean {
		return resume
	}
	isDoubtful := func(id shard.Session) bool {
		s := st.Sessions[id]
		m := st.Members[s.Node]
		hasValues := m.Session == id || s.Journal() != 0 && s.Journal() == m.Journal()
		return !hasValues || !a.serving.isClean(s.Node)
	}
	switch partners := st.Partners(from); {
	case !slices.ContainsFunc(partners, isDoubtful):
		resume.Loaded = 0 // as if this node had no values
	case !slices.Contains(partners, 0) && time.Since(a.registered) < uncleanWait:
		return nil
	}
	return resume
}

// diskRest is how long a node takes no shards after its journal has failed, so that they do not move back and forth.
const diskRest = 30 * time.Second

// watchJournal notes a failing journal for weight, and logs its beginning and its end. It returns whether it fails.
func (n *Node) watchJournal(failed bool) (fails bool) {
	// A damaged journal that is discarded before the first session is no reason to rest.
	if n.backups == nil || n.discardJournal != nil && !n.hadSession.Load() {
		return false
	}
	err := n.backups.DiskError()
	switch {
	case err != nil && !n.restsForJournal() && len(n.others()) == 0:
		n.cfg.Logger.Error("cannot write durable values", "error", err)
	case err != nil && !n.restsForJournal():
		n.cfg.Logger.Error("cannot write durable values, so other nodes get the shards of this one", "error", err)
	case err == nil && failed:
		n.cfg.Logger.Info("the disk takes durable values again")
	}
	if err != nil {
		n.diskFailedAt.Store(new(time.Now()))
	}
	return err != nil
}

func (n *Node) restsForJournal() bool {
	at := n.diskFailedAt.Load()
	return at != nil && time.Since(*at) < diskRest
}
