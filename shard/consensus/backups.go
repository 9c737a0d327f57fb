package consensus

import (
	"slices"
	"time"

	"github.com/leasecache/leasecache/shard"
	"github.com/leasecache/leasecache/shard/control"
)

// Backups is the part of a Host that has the durable values. It is called only from the cluster's first declaration on. Any
// goroutine may call Receive and DiskError, at any time.
type Backups interface {
	// Declare precedes the roles of a session, and those that follow a new declaration.
	Declare(s shard.Session, ttl time.Duration, d shard.Declaration)
	// Assume sets the role for a shard. An owner gets it before the shard opens.
	Assume(shard.Role)
	// Filled reports whether the replica with an id is complete, and will stay so.
	Filled(id shard.ID, replica uint64) bool
	// Settled reports whether the backup of a shard has all changes.
	Settled(id shard.ID) bool
	// Health returns what is known of a receiver.
	Health(shard.Session) shard.Health
	// News is signalled when the result of Filled or Health may have changed.
	News() <-chan struct{}
	// Receive takes a call of peer.KindChanges, and passes its result to reply, perhaps later.
	Receive(batch []byte, reply func([]byte))
	// DiskError returns why the journal takes no changes at present, or nil.
	DiskError() error
	// DropCopies removes all values that are not durable, while the session is suspended.
	DropCopies()
	// DiscardDamagedJournal is called once no shard waits for a journal that was found as JournalDamaged.
	// The Host deletes it, and begins an empty one.
	DiscardDamagedJournal()
}

// UseBackups sets the component that keeps the durable values, and says what it has found on the disk.
// Call it before Run if keys can be declared durable.
func (n *Node) UseBackups(b Backups, found RecoveredJournal) {
	n.backups, n.recovery = b, found
	if found.State == JournalImported {
		n.resumed = found.SavedBy
	}
	if found.hasValues() {
		n.unclaimed.Store(true)
	}
}

// KnowsPrefixes reports whether the Host has the newest durable prefixes. A node that has just started may have missed a
// declaration, unless it is the only member.
func (n *Node) KnowsPrefixes() bool { return n.current.Load() }

// backupState is the agent's part for durable keys.
type backupState struct {
	session  shard.Session // of the last Declare
	declared shard.Declaration

	version uint64    // of the State at the last look
	news    bool      // since then
	rest    time.Time // no look is due before this time
	again   time.Time // a look is due then in any case
	waits   bool      // for the result of a proposal
}

func (b *backupState) active() bool { return len(b.declared.Prefixes) > 0 }

// roles is what one look at the State has found.
type roles struct {
	declared shard.Declaration
	isNew    bool // then list needs all shards
	ttl      time.Duration
	list     []shard.Role
	former   []shard.Session // see claimable
}

func (a *agent) newRoles(st *control.State) roles {
	known := a.backups.session == a.session && a.backups.declared.Changes == st.Durable.Changes
	return roles{declared: st.Durable, isNew: st.Durable.Changes > 0 && !known, ttl: st.Settings.TTL, former: a.n.claimable(st)}
}

// addRole adds this node's role for a shard's durable values to a list. It leaves the loaded values of a shard alone until Resume is
// decided.
func (a *agent) addRole(to *roles, st *control.State, id shard.ID) {
	hasRole := func(former shard.Session) bool { return st.Role(id, former).Values != 0 }
	if (to.isNew || st.HasDurable()) && !slices.ContainsFunc(to.former, hasRole) {
		to.list = append(to.list, st.Role(id, a.session))
	}
}

// forever is the patience of a suspended session with durable values, which may exist nowhere else.
const forever = 10 * 365 * 24 * time.Hour

func (a *agent) assume(r *roles) {
	if r.isNew {
		a.backups = backupState{session: a.session, declared: r.declared}
		a.n.backups.Declare(a.session, r.ttl, r.declared)
		a.holder.Patience = a.n.cfg.KeepValues
		if a.backups.active() {
			a.holder.Patience = forever
		}
	}
	for _, role := range r.list {
		a.n.backups.Assume(role)
	}
}

// dropOldCopies drops the values that are not durable, if a suspension that is about to end has lasted longer than Config.KeepValues.
func (a *agent) dropOldCopies(now control.Reading) {
	var ttl time.Duration
	a.n.fsm.view(func(st *control.State) { ttl = st.Sessions[a.session].TTL })
	if a.backups.active() && time.Duration(now.Mono-a.until.Mono) > max(ttl, a.n.cfg.KeepValues) {
		a.n.cfg.Logger.Warn("the session was suspended for longer than --warm-restart: this node keeps only its durable values")
		a.n.backups.DropCopies()
	}
}

// maxFillItems is how many shards one entry has.
const maxFillItems = 4096

// tendBackups proposes what leads to the wanted backup of each own shard. It returns when to call it again.
func (a *agent) tendBackups() time.Duration {
	b, began := &a.backups, time.Now()
	if began.Before(b.rest) {
		return b.rest.Sub(began)
	}
	var version uint64
	a.n.fsm.view(func(st *control.State) { version = st.Version })
	if version == b.version && (b.waits || !b.news) && began.Before(b.again) {
		return b.again.Sub(began)
	}
	b.version, b.news = version, false
	b.waits = a.proposeBackups()
	pause := time.Second
	if b.waits {
		pause = idleEvery
	}
	b.rest = began.Add(min(idleEvery, max(retryAfter/2, routeShare*time.Since(began))))
	b.again = began.Add(pause)
	return pause
}

func (a *agent) proposeBackups() (proposed bool) {
	var candidates []control.Candidate
	a.n.fsm.view(func(st *control.State) { candidates = st.Candidates(a.session) })
	for i := range candidates {
		c := &candidates[i]
		zone, _ := a.n.zoneOf(c.Node)
		c.Health = a.n.backups.Health(c.Session)
		c.SameZone = zone == "" || zone == a.n.cfg.Zone
	}
	var begin, finish []control.FillShard
	a.n.fsm.view(func(st *control.State) { begin, finish = st.BackupSteps(a.session, candidates) })
	finish = slices.DeleteFunc(finish, func(f control.FillShard) bool { return !a.n.backups.Filled(f.Shard, f.Next) })
	if len(begin) > 0 {
		a.send(control.Fill{Session: a.session, Items: begin[:min(len(begin), maxFillItems)]})
	}
	if len(finish) > 0 {
		a.send(control.Filled{Session: a.session, Items: finish[:min(len(finish), maxFillItems)]})
	}
	return len(begin)+len(finish) > 0
}

// awaitsBackup holds a planned move up until its receiver is the backup, and again until that has the last changes.
func (a *agent) awaitsBackup(m *move, now control.Mono) bool {
	if !a.backups.active() {
		return false
	}
	var backup, next shard.Session
	isOffline := false
	a.n.fsm.view(func(st *control.State) {
		s := &st.Shards[m.of.shard]
		backup, next, isOffline = s.Backup.On, s.Next.On, st.IsOffline(m.of.shard)
	})
	switch {
	case isOffline: // this node has none of its values
		return false
	case m.stage == checking && next == m.to:
		m.since = now // a fill takes as long as it needs, and ends if its receiver is silent
		return true
	case m.stage == checking:
		return backup != m.to
	case m.stage != delivered, backup == m.to && a.n.backups.Settled(m.of.shard):
		return false
	case backup != m.to, now-m.since > control.Mono(closedLimit):
		m.enter(cancelling, now)
		return false
	}
	return true
}
