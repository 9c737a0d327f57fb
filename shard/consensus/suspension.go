package consensus

import (
	"time"

	"github.com/leasecache/leasecache/shard/control"
)

// A node that cannot renew its session serves nothing, but keeps its values. If the whole cluster has the problem, that lets it continue with a
// warm cache. If only this node has it, the node gives its shards up. partners.go finds out which is the case.

// trouble is a period in which the session is suspended, all the time or again and again.
type trouble struct {
	last     control.Mono  // the last look at a suspended session
	behind   time.Duration // for how long it was suspended while another node served
	isSilent bool          // the node sends no renewals; see giveUpIfBehind
}

// unrenewed reports whether this node has less than half of a session left.
func (n *Node) unrenewed() bool {
	var ttl time.Duration
	n.fsm.view(func(st *control.State) { ttl = st.Sessions[st.Members[n.id.Node].Session].TTL })
	until := control.Mono(n.gauges.until.Load())
	return until == 0 || time.Duration(until-n.cfg.Clock().Mono) < ttl/2
}

// giveUpIfBehind ends a session that was suspended for a whole TTL while other nodes served:
//
//	1 A's disk is slow, so A applies each of its renewals too late. 2 The leader sees them in time. 3 Nobody ever serves A's shards.
//
// With durable values it only stops renewing, and leaves the end to the leader, which can tell whether they are the last copies.
func (a *agent) giveUpIfBehind(now control.Mono, ttl time.Duration) {
	t := &a.trouble
	if t.isSilent && !a.othersServe() { // no leader ends the session then
		t.isSilent, t.behind = false, 0
	}
	if !a.holder.Suspended() {
		return
	}
	passed := time.Duration(now - t.last)
	t.last = now
	if passed > ttl {
		t.behind = 0
	}
	if a.n.leaderID() != "" && a.othersServe() {
		t.behind += min(passed, idleEvery)
	}
	switch {
	case t.behind < ttl:
	case !a.mayHaveDurable():
		t.behind = 0
		a.holder.Stop()
	case t.behind >= control.SilentWait-control.OfflineWait || !a.hasLastCopies():
		t.isSilent = true
	}
}

func (a *agent) mayHaveDurable() bool { return a.backups.active() || a.n.IsResuming() }

// suspend closes all gates. The session has expired by this node's clocks; its State will show
// whether it exists.
func (a *agent) suspend(now control.Reading) {
	a.host.Suspend(a.session)
	a.suspended, a.sent = true, longAgo
	if left := time.Duration(a.until.Mono - now.Mono); left > 0 {
		a.n.cfg.Logger.Warn("the wall clock has jumped ahead of the monotonic clock: the machine was suspended, or its clock was set; "+
			"this node serves nothing until the cluster has confirmed its session", "ahead", (time.Duration(now.Wall-a.until.Wall) + left).Round(time.Millisecond))
		return
	}
	a.n.cfg.Logger.Warn("the session was not renewed in time: this node serves nothing until the cluster has confirmed it")
}

// logResumption logs that a suspended session goes on. Call it before the new end of the session is noted.
func (a *agent) logResumption(now control.Reading) {
	a.n.cfg.Logger.Info("the cluster has confirmed the session: this node serves again, with its values. It has removed those whose change it rejected; "+
		"if invalidations could not reach this node meanwhile, and nobody repeats them, run leasectl flush, "+
		"which also ends the sessions that are not durable",
		"suspended_for", max(0, time.Duration(now.Mono-a.until.Mono)).Round(time.Millisecond))
}

// waitForDisk replaces all that needs the log while this node cannot write. It does not learn then
// whether its session is renewed, so if other nodes serve, it releases that before the end, for a leader that need not wait.
// The only member of a cluster serves on: see control.Holder.Prolong. With durable values it releases nothing:
//
//	1 The disks of an owner and its backup fill up. 2 Each relies on the other, and releases its session.
func (a *agent) waitForDisk(now control.Reading, renewEvery time.Duration) time.Duration {
	if a.draining {
		a.finishDrain()
	}
	if a.session == 0 || a.suspended {
		return idleEvery
	}
	left := time.Duration(a.until.Mono - now.Mono)
	if a.othersServe() && left <= renewEvery && !a.mayHaveDurable() {
		a.n.cfg.Logger.Warn("this node cannot write to its data directory, so its session ends, and its values are dropped; other nodes take over its shards")
		a.yields = true
		a.holder.Stop()
		a.endSession()
		a.yields = false
	}
	return min(left, idleEvery)
}
