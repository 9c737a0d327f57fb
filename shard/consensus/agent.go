package consensus

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/leasecache/leasecache/internal/tick"
	"github.com/leasecache/leasecache/shard"
	"github.com/leasecache/leasecache/shard/control"
)

const (
	// idleEvery is how often a node without a session registers. A request that is lost during
	// an election costs no more than that.
	idleEvery = 100 * time.Millisecond
	// longAgo makes a request due. It is not 0, which a clock can show.
	longAgo = control.Mono(-1 << 62)
)

// agent holds this node's session and makes the Host serve the shards that the State gives to
// it. It is one goroutine, and the only one that calls the Host.
//
// INVARIANT: an epoch of a shard is opened at most once in a session. usedEpochs has shards at
// an epoch that was open; such a shard is not opened, but a Reset requested. If it were opened
// again, its tokens would be issued twice, and the intents of that epoch be unknown.
//
// In one step the end of a session comes first, and the new end is set before anything is
// opened under it:
//
//	1 Session 7 expired; session 9 is granted, and x belongs to 9 at epoch 6. 2 If x were opened
//	  at 6 before 7 is dropped, Lapse of 7 would drop x too: the State says that x is served
//	  here, and it is not.
type agent struct {
	n      *Node
	host   Host
	holder *control.Holder

	endedLives []uint64  // see signLock
	registered time.Time // when the session was first seen

	session    shard.Session // of the Host; 0: it serves nothing
	suspended  bool          // the Host rejects all requests until the session is confirmed
	until      control.Deadline
	open       []shard.Epoch // by shard; 0: closed
	openShards int
	usedEpochs map[shard.ID]shard.Epoch // own shards that must not be opened at that epoch
	moves      map[shard.ID]*move       // planned moves of own shards, see moves.go
	calls      uint64
	replies    partReplies
	repeats    repeats
	trouble    trouble
	serving    servingNodes
	backups    backupState
	withheld   withheldJournal
	routed     uint64       // version of the Host's map
	routeAt    control.Mono // when it may get the next one
	owned      int          // an own shard at the last look of isDrained
	recheck    bool         // check all shards again
	sent       control.Mono // start of the period in which the holder was last due to send
	renewed    control.Mono // when it last did
	requested  control.Mono // when resets and releases were last requested
	failed     control.Mono // when a shard last failed to open
	draining   bool         // before a clean stop: the shards are handed over
	drainBy    time.Time    // the end of that
	aloneSince time.Time    // when the drain first found no node that takes shards
	drained    sync.Once    // closes Node.drained
	stopsClean bool         // the session ends by Rest
	yields     bool         // the session ends because this node cannot write
	stopping   bool         // a clean stop follows the drain
	resuming   bool         // this process waits for the shards of the former one
	stop       bool
	last       *control.Release // of the session that ended because the node stops
	quiet      control.Quiet    // of that session
}

func newAgent(n *Node, h Host) *agent {
	holder := control.NewHolder(n.id.Node, n.id.Birth, n.life)
	holder.NameJournal(n.recovery.Journal.ID)
	holder.Patience = n.cfg.KeepValues
	if n.recovery.hasValues() {
		holder.Patience = forever
	}
	return &agent{
		n: n, host: h, holder: holder, endedLives: signLock(n.lock, n.life),
		usedEpochs: make(map[shard.ID]shard.Epoch), moves: make(map[shard.ID]*move),
		serving:  servingNodes{served: make(map[string]servingNode)},
		withheld: n.newWithheldJournal(),
		sent:     longAgo, requested: longAgo, failed: longAgo,
	}
}

func (a *agent) run(drain, stop <-chan struct{}) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	var news <-chan struct{}
	if a.n.backups != nil {
		news = a.n.backups.News()
	}
	for !a.stop {
		select {
		case <-news:
			a.backups.news = true
		case <-timer.C:
		case <-a.n.agentWake:
		case <-drain:
			drain, a.draining, a.drainBy = nil, true, a.n.drainUntil()
			a.requested = longAgo
		case <-stop:
			stop, a.stopping = nil, true
		case <-a.n.removal.known:
			a.stopServing()
		case <-a.n.ended:
			a.stop = true
			a.holder.Stop()
		}
		timer.Reset(a.wake())
	}
	if a.session != 0 { // it was granted during the last wake. Nothing may be served once the directory is unlocked
		a.holder.Stop()
		a.endSession()
	}
}

// wake does what is due and returns when to look again.
func (a *agent) wake() time.Duration {
	var now control.Reading
	var ttl time.Duration
	ready, listed, alone, unpublished, every := false, false, false, false, idleEvery
	a.n.fsm.view(func(st *control.State) {
		now = a.n.cfg.Clock() // after the State's entries were applied
		a.holder.Applied(now, st)
		if a.suspended == a.holder.Suspended() && a.n.decidesAlone(st) {
			a.holder.Prolong(now, st)
			alone = len(st.Members) == 1
		}
		unpublished = a.n.crashes.resting.Load() && st.Members[a.n.id.Node].Weight != a.n.weight()
		ready = st.Cluster != ""
		if !ready {
			return
		}
		_, listed = st.Members[a.n.id.Node]
		if st.WasRemoved(a.n.id.Node, a.n.id.Birth) {
			a.n.markRemoved(false)
		}
		every, ttl = st.Settings.RenewEvery(), st.Settings.TTL
		if a.open == nil {
			a.open = make([]shard.Epoch, len(st.Shards))
		}
	})
	if !ready {
		if a.draining {
			a.finishDrain()
		}
		return idleEvery
	}
	if listed {
		if err := a.n.recordMembership(); err != nil {
			a.n.end(err)
			return every
		}
	}
	if alone || a.openShards > 0 { // no healthy node could take the shards
		a.n.crashes.resting.Store(false)
	}
	a.giveUpIfBehind(now.Mono, ttl)
	a.n.gauges.suspended.Store(a.holder.Suspended())
	switch expired := a.holder.Expire(now); {
	case expired:
		a.endSession()
	case a.session != 0 && !a.suspended && a.holder.Suspended():
		a.suspend(now)
	}
	if a.n.isRemoved() { // before anything is opened
		a.stopServing()
		return every
	}
	a.tendWithheld(now)
	a.route(a.n.cfg.Clock().Mono)
	a.extend(now)
	if a.n.io.DiskError() != nil {
		return a.waitForDisk(now, every)
	}
	if a.session != 0 && !a.suspended {
		a.checkResumed()
		a.reconcile()
		a.n.current.Store(true)
		a.continueMoves()
	} else {
		every = min(every, idleEvery)
	}
	if a.draining && a.backups.active() || a.n.recovery.Journal.Unclean && a.n.IsResuming() {
		a.askOthers() // for the end of the drain, and for resumeDurable
	}
	if a.draining && a.isDrained() {
		a.finishDrain()
	}
	if a.stop {
		return every
	}
	now = a.n.cfg.Clock()
	if now.Mono >= a.sent+control.Mono(every) {
		// Nodes whose wall clocks agree renew at the same moments, and share one entry.
		a.sent = now.Mono - control.Mono(tick.Past(int64(now.Wall), every))
		switch {
		case alone && a.needsNoRenewal(now.Mono):
		case !alone && unpublished && a.session == 0: // a session would get shards by the former weight
		case a.trouble.isSilent, a.withheld.phase == awaitsSessionEnd:
		default:
			a.renewed = now.Mono
			for _, e := range a.holder.Send(now) {
				a.send(e)
			}
		}
	}
	if now.Mono >= a.requested+control.Mono(idleEvery) {
		a.requested = now.Mono
		a.sendRequests()
	}
	if a.session != 0 && !a.suspended && a.backups.active() {
		return min(a.tendBackups(), a.next(now, every))
	}
	return a.next(now, every)
}

// next returns when something is due without a wake-up: a renewal, and the end of the session,
// when waiters must be rejected.
func (a *agent) next(now control.Reading, every time.Duration) time.Duration {
	in := time.Duration(a.sent + control.Mono(every) - now.Mono)
	if len(a.usedEpochs) > 0 || a.draining || a.resuming {
		in = min(in, idleEvery)
	}
	for _, m := range a.moves {
		in = min(in, max(retryAfter, time.Duration(m.retryAt-now.Mono)), idleEvery)
	}
	if now.Mono < a.routeAt {
		in = min(in, time.Duration(a.routeAt-now.Mono))
	}
	if a.session != 0 && !a.suspended {
		in = min(in, time.Duration(a.until.Mono-now.Mono), time.Duration(a.until.Wall-now.Wall))
	}
	return max(in, time.Millisecond)
}

// routeShare limits the time for maps: making one takes as long as the number of shards is large, and
// each shard that moves makes another version. An older map costs a forwarded request another try.
const routeShare = 10

// route gives the Host the newest map, even if this node owns nothing.
func (a *agent) route(now control.Mono) {
	if now < a.routeAt {
		return
	}
	var m shard.Map
	a.n.fsm.view(func(st *control.State) {
		if st.Version != a.routed {
			m = st.Map()
		}
	})
	if m.Version != a.routed && m.Version != 0 {
		a.routed = m.Version
		a.host.Route(m)
		end := a.n.cfg.Clock().Mono
		a.routeAt = end + (routeShare-1)*(end-now)
	}
}

// endSession drops everything and releases the session.
func (a *agent) endSession() {
	unconfirmed := a.suspended
	if unconfirmed && !a.stop && !a.stopping {
		a.n.cfg.Logger.Warn("other nodes may have served the shards of this node since its session expired: its values were dropped")
	}
	a.suspended, a.trouble = false, trouble{}
	switch {
	case a.session != 0 && (a.stopsClean || a.yields):
		a.quiet = a.quietEntry(a.session, a.host.Rest(a.session))
	case a.session != 0:
		a.host.Lapse(a.session)
	}
	a.session = 0
	clear(a.open)
	a.openShards = 0
	clear(a.usedEpochs)
	for _, m := range a.moves {
		m.endStream()
	}
	clear(a.moves)
	if release, ok := a.holder.Dropped(); ok {
		a.n.imports.endSession(release.Session)
		switch {
		case a.yields:
			quiet := a.quiet
			a.n.spawn(func() {
				ctx, cancel := context.WithTimeout(context.Background(), releaseLimit)
				defer cancel()
				a.n.releaseSession(ctx, &release, quiet)
			})
		case !a.stop && !a.stopping:
			a.send(release)
		case !unconfirmed: // otherwise the session has expired, or there is no leader
			a.last = &release
		}
	}
	a.sent = longAgo
}

// extend gives the Host the session, or its new end.
func (a *agent) extend(now control.Reading) {
	session, until, live := a.holder.Live(now)
	if !live || (session == a.session && until == a.until && !a.suspended) {
		return
	}
	if a.suspended {
		a.logResumption(now)
		a.dropOldCopies(now)
	}
	if !a.n.hadSession.Swap(true) {
		a.n.fsm.view(func(st *control.State) { a.n.noteAbsent(now.Mono, st) })
	}
	fresh := session != a.session
	if fresh {
		a.registered = time.Now()
	}
	if fresh && (a.n.resumed.Session != 0 || len(a.endedLives) > 0) {
		a.requested = longAgo
	}
	if !a.host.Extend(session, until) {
		// It had expired by the Host's clocks, and was dropped.
		a.session = session
		a.holder.Stop()
		a.endSession()
		return
	}
	a.session, a.until, a.recheck, a.suspended = session, until, a.recheck || fresh || a.suspended, false
}

// shardTask is one thing to do with a shard.
type shardTask struct {
	id    shard.ID
	step  control.Step
	start control.Start
	// If transfer.ID is not 0, the planned move follows the step.
	transfer control.Transfer
	node     string // the receiver
}

// reconcile makes the Host serve what the newest State gives to this node. It looks only at the shards
// that have changed, unless the session is new.
func (a *agent) reconcile() {
	changes := a.n.fsm.takeChanges()
	all := changes.all || a.recheck
	if !all && len(changes.ids) == 0 {
		return
	}
	a.recheck = false
	var jobs []shardTask
	var durable roles
	a.n.fsm.view(func(st *control.State) {
		a.n.imports.sweep(st)
		durable = a.newRoles(st)
		look := func(id shard.ID) {
			a.addRole(&durable, st, id)
			if j, ok := a.nextTask(st, id); ok {
				jobs = append(jobs, j)
			}
		}
		if !all && !durable.isNew {
			slices.Sort(changes.ids)
			for _, id := range slices.Compact(changes.ids) {
				look(id)
			}
			return
		}
		for id := range shard.ID(len(st.Shards)) {
			look(id)
		}
	})
	a.assume(&durable)
	for _, j := range jobs {
		a.do(j)
	}
}

func (a *agent) nextTask(st *control.State, id shard.ID) (shardTask, bool) {
	s := &st.Shards[id]
	if epoch, ok := a.usedEpochs[id]; ok {
		if s.Session == a.session && s.Epoch == epoch {
			return shardTask{}, false // sendRequests handles it
		}
		delete(a.usedEpochs, id)
	}
	if m := a.moves[id]; m != nil {
		if s.Session == a.session && s.Epoch == m.epoch && s.Transfer.ID == m.of.id {
			return shardTask{}, false // continueMoves handles it
		}
		a.endMove(m, s.Session == a.session)
	}
	step := st.Next(id, a.session, a.open[id], func(via uint64) bool {
		return a.n.imports.holds(transfer{id, via}, a.session)
	})
	j := shardTask{id: id, step: step, start: st.Start(id)}
	if s.Session == a.session && s.Transfer.ID != 0 {
		j.transfer, j.node = s.Transfer, st.Sessions[s.Transfer.To].Node
	}
	return j, step != control.Keep || j.transfer.ID != 0
}

func (a *agent) do(j shardTask) {
	now := a.n.cfg.Clock()
	if _, _, live := a.holder.Live(now); !live {
		a.recheck = true // the next wake drops everything
		return
	}
	switch {
	case j.step == control.Close:
		a.host.Close(j.id)
		a.setOpen(j.id, 0)
	case j.step == control.RaiseEpoch:
		a.host.Raise(j.id, j.start.Epoch)
		a.setOpen(j.id, j.start.Epoch)
	case j.step == control.OpenCold, j.step == control.OpenMoved, j.step == control.GiveUp:
		if a.open[j.id] != 0 {
			a.host.Close(j.id)
			a.setOpen(j.id, 0)
		}
		if err := a.openShard(j); err != nil {
			if !a.draining && !a.stopping { // the host of a node that stops opens nothing
				a.n.cfg.Logger.Error("cannot open shard; requesting a new epoch", "shard", j.id, "error", err)
			}
			a.usedEpochs[j.id] = j.start.Epoch
			// Request another epoch at once, but a shard that always fails must not fill the
			// log.
			if now.Mono >= a.failed+control.Mono(time.Second) {
				a.requested = longAgo
			}
			a.failed = now.Mono
			return
		}
		a.setOpen(j.id, j.start.Epoch)
	}
	if j.transfer.ID != 0 && a.open[j.id] == j.start.Epoch {
		a.startMove(j, now.Mono)
	}
}

func (a *agent) setOpen(id shard.ID, epoch shard.Epoch) {
	a.openShards += int(min(epoch, 1)) - int(min(a.open[id], 1))
	a.open[id] = epoch
}

var errNotHeld = errors.New("the handover of its former owner is missing")

func (a *agent) openShard(j shardTask) error {
	switch j.step {
	case control.OpenCold:
		return a.host.Open(j.id, j.start, nil)
	case control.OpenMoved:
		if moved := a.n.imports.take(transfer{j.id, j.start.Via}); moved != nil {
			return a.host.Open(j.id, j.start, moved)
		}
	}
	return errNotHeld
}

// sendRequests repeats requests until they are agreed on: new epochs for own shards that are
// not open (in doubt if anything was noted), the end of sessions of a former process of this
// node, and a drain before a clean stop.
func (a *agent) sendRequests() {
	var out []control.Entry
	a.n.fsm.view(func(st *control.State) {
		reset := control.Reset{Session: a.session}
		for id, epoch := range a.usedEpochs {
			if s := &st.Shards[id]; s.Session == a.session && s.Epoch == epoch {
				reset.Items = append(reset.Items, control.ShardEpoch{Shard: id, Epoch: epoch})
			}
		}
		if len(reset.Items) > 0 {
			slices.SortFunc(reset.Items, func(x, y control.ShardEpoch) int { return int(x.Shard) - int(y.Shard) })
			out = append(out, reset)
		}
		if a.draining && a.session != 0 && !st.Sessions[a.session].Draining {
			out = append(out, control.DrainSession{Session: a.session})
		}
		next := a.resume(st)
		a.resuming = next != nil || a.n.IsResuming()
		if next != nil {
			out = append(out, next)
		}
		out = append(out, a.endPredecessors(st)...)
	})
	for _, e := range out {
		a.send(e)
	}
}
