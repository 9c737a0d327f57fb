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

// NewJournal returns the description of an empty journal, with a random id.
func NewJournal() Journal { return Journal{ID: 1 + rand.N[control.JournalID](math.MaxUint32)} }

// JournalState says what a starting process has found in place of its journal.
type JournalState uint8

const (
	// JournalAbsent means that there were no durable values. A journal is created when a prefix is declared.
	JournalAbsent JournalState = iota
	// JournalLoaded means that the Host has loaded the values of the journal.
	JournalLoaded
	// JournalImported means that the Host has loaded values in a legacy format, for a new journal.
	JournalImported
	// JournalDamaged means that the journal stays on the disk, but is not used; see withheld.go. The Host
	// accepts no durable values until [Backups.DiscardDamagedJournal] is called.
	JournalDamaged
)

// RecoveredJournal is the result of reading a node's durable values at its start.
type RecoveredJournal struct {
	State   JournalState
	Journal Journal // the journal that was found, or else the one that will be created

	SavedBy Mark  // with JournalImported: the process that saved the values
	Damage  error // with JournalDamaged: what is wrong, and what the operator can do
}

// hasValues reports whether the Host has loaded durable values, whose sessions the process must take over.
func (r *RecoveredJournal) hasValues() bool {
	return r.State == JournalLoaded || r.State == JournalImported
}

// loadedShards returns for how many shards, counted from the first, a former session has put its values into this journal.
func (n *Node) loadedShards(st *control.State, id shard.Session) int {
	switch s := st.Sessions[id]; {
	case s.Node != n.id.Node, s.Life == n.life:
	case id == n.recovery.Journal.Saved:
		return n.recovery.Journal.SavedShards
	case s.Journal() == n.recovery.Journal.ID:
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
	if !a.n.recovery.Journal.Unclean {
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
	if n.backups == nil || n.recovery.State == JournalDamaged && !n.hadSession.Load() {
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
