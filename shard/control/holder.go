package control

import (
	"time"

	"github.com/leasecache/leasecache/shard"
)

// Holder is a node's own session: what the node requests, and until when it may serve.
//
// The node learns from its own State what was granted: an entry that is applied there was
// agreed on, after all entries before it. No reply is needed, so none can be late, lost or from
// a former leader.
//
// Why every request has its own number and time:
//
//	1 A sends renewal 5 at 0; it is applied at 0.1. 2 A has not applied it yet and sends 5 again
//	  at 2. 3 A applies 5 and counts from 2, until 5.
//	4 The leader has counted from 0.1: at 3.8 another node owns A's shards.
//
// A session that has expired by the node's clocks is suspended: the node rejects all requests,
// drops nothing, and goes on renewing. If its State shows such a renewal, the session had not
// ended, so no other node has had the shards, and it continues. A wall clock that was set forward
// costs a moment; after a sleep of the machine, the State shows that the session is gone:
//
//	1 A sleeps, and its session ends. 2 B gets its shard and acknowledges an invalidation. 3 A
//	  wakes and suspends. 4 The shard is moved back to A. 5 A's State shows 1 before 4: A drops
//	  its values and registers again, so it cannot return the value from before 2.
//
// A suspension may last for Patience, or as long as a session if that is more. The caller ends it earlier, by Stop, if other nodes could
// serve the shards: a node that sends renewals, and applies them too late, would keep its shards from them.
//
// The zero Holder is not usable.
type Holder struct {
	Patience time.Duration

	node, birth string
	life        uint64

	phase phase
	count uint64      // registrations sent
	seq   uint64      // renewals sent for the session
	sent  []sentEntry // registrations or renewals that may still be granted, ascending

	session   shard.Session // the current or last one
	ttl       time.Duration // of that
	deadline  Deadline      // until when the session is live, or may be suspended
	releasing bool          // the last session was released, but its end was not applied yet
}

type phase uint8

const (
	idle      phase = iota // no session; the node may register
	live                   // until the deadline
	suspended              // past the deadline; the State may show that the session still exists
	ended                  // the node must not serve, and must drop everything
)

type sentEntry struct {
	number uint64
	at     Reading
}

// maxSent limits the list; the oldest requests are no longer recognised.
const maxSent = 64

// NewHolder returns the Holder of one process; life is a random number.
func NewHolder(node, birth string, life uint64) *Holder {
	return &Holder{node: node, birth: birth, life: life}
}

// NameJournal sets the journal that the next registrations name. The Holder must have no session, and takes none that an earlier
// registration gets.
func (h *Holder) NameJournal(id JournalID) {
	h.count = uint64(id) << journalShift
	h.sent = h.sent[:0]
}

// WithholdJournal lets the next registrations name no journal. The offline copies of the node then stay, but its session does not
// get them. It must precede the first Send.
func (h *Holder) WithholdJournal() { h.count = withheldCount }

// Send returns what to send to the leader now; the clocks are read just before. That is a
// renewal or, without a session, a registration, with another release while the last session
// still exists. It is nothing until the last session was dropped. Lost or repeated messages do
// no harm.
func (h *Holder) Send(now Reading) []Entry {
	h.Expire(now)
	switch h.phase {
	case idle:
		h.count++
		h.remember(h.count, now)
		register := Register{Node: h.node, Birth: h.birth, Life: h.life, Count: h.count}
		if h.releasing {
			return []Entry{h.release(), register}
		}
		return []Entry{register}
	case live, suspended:
		h.seq++
		h.remember(h.seq, now)
		return []Entry{Renew{[]Renewal{{h.session, h.seq}}}}
	}
	return nil
}

func (h *Holder) remember(number uint64, at Reading) {
	if len(h.sent) == maxSent {
		h.sent = append(h.sent[:0], h.sent[1:]...)
	}
	h.sent = append(h.sent, sentEntry{number, at})
}

// takeSent returns when a number was sent, and drops it and those before.
func (h *Holder) takeSent(number uint64) (Reading, bool) {
	for i, s := range h.sent {
		if s.number == number {
			h.sent = append(h.sent[:0], h.sent[i+1:]...)
			return s.at, true
		}
	}
	return Reading{}, false
}

// Applied updates the session after entries were applied; the clocks are read after that.
func (h *Holder) Applied(now Reading, st *State) {
	h.Expire(now)
	s, there := st.Sessions[h.session]
	h.releasing = h.releasing && there
	switch {
	case h.phase == idle:
		h.takeSession(st)
	case (h.phase == live || h.phase == suspended) && !there:
		h.end()
	case h.phase == live || h.phase == suspended:
		if at, ok := h.takeSent(s.Seq); ok {
			h.extend(now, deadline(at, h.ttl))
		}
	}
	h.Expire(now)
}

// Prolong extends the session without a renewal, for the only member of a cluster: it can serve
// while it cannot write its log. Call it with the State that Applied got, and only if this process
// alone decides what enters the log: it leads the State's term, and no other node has a copy of the
// log. The clocks were read under the lock of the State.
//
// Why no other node owns its shards before the new end, t0+TTL:
//
//	1 A reads its clocks at t0: it is the only member. It alone decides, so an entry that adds B is
//	  applied here first, and after t0.
//	2 B gets a shard of A when A has handed it over or released its session, which closes the gate
//	  first, or by Expire, from a leader that has waited.
//	3 If that leader is A, it waits from its first look at a State with B on, which is after t0: see
//	  Grantor.Applied.
//	4 If it is B, then A has given it a vote, after t0. B waits from the first entry of its own term
//	  on, which is later still.
//	5 The wait is longer than the TTL by both clocks, so A's session is over.
func (h *Holder) Prolong(now Reading, st *State) {
	if (h.phase != live && h.phase != suspended) || st.soleSession() != h.session {
		return
	}
	h.extend(now, deadline(now, h.ttl))
}

// extend sets a later end, and continues a suspended session. A renewal that was sent too long ago
// has no effect, nor has one from before the session was prolonged.
func (h *Holder) extend(now Reading, to Deadline) {
	if to.Held(now) && (h.phase == suspended || to.Mono > h.deadline.Mono) {
		h.phase, h.deadline = live, to
	}
}

// takeSession starts a session that was granted to one of our registrations. If it has expired
// already, it is released.
//
// The node's newest session need not be ours: ours may have ended, and the newest one
// belong to another process of the node.
func (h *Holder) takeSession(st *State) {
	id := st.Members[h.node].Session
	s := st.Sessions[id]
	if id == 0 || id == h.session || s.Life != h.life {
		return
	}
	at, ok := h.takeSent(s.Count)
	if !ok {
		return
	}
	h.phase, h.session, h.ttl, h.seq = live, id, s.TTL, 0
	h.sent = h.sent[:0]
	h.deadline = deadline(at, s.TTL)
}

// Expire suspends a session that has expired by the node's own clocks. It reports whether the
// session has ended, so that everything in memory must be dropped.
func (h *Holder) Expire(now Reading) (end bool) {
	for (h.phase == live || h.phase == suspended) && !h.deadline.Held(now) {
		if h.phase == suspended {
			h.end()
			break
		}
		// A pause of the process counts, but a step of the wall clock does not.
		since := Reading{min(now.Mono, h.deadline.Mono), now.Wall}
		h.phase, h.deadline = suspended, deadline(since, max(h.ttl, h.Patience))
	}
	return h.phase == ended
}

// Suspended reports whether the node must reject all requests and drop nothing.
func (h *Holder) Suspended() bool { return h.phase == suspended }

// Live returns the session and until when the node may serve under it.
func (h *Holder) Live(now Reading) (shard.Session, Deadline, bool) {
	if h.phase != live || !h.deadline.Held(now) {
		return 0, Deadline{}, false
	}
	return h.session, h.deadline, true
}

// Stop ends the session early, for a clean stop. As after Expire, everything must be dropped.
func (h *Holder) Stop() {
	if h.phase == live || h.phase == suspended {
		h.end()
	}
}

func (h *Holder) end() {
	h.phase = ended
	h.sent = h.sent[:0]
}

// Dropped reports that the gates are closed and nothing of the session is left. It returns the
// Release of that session, if there was one; if it is lost, others wait until the session
// expires. From now on Send registers again.
func (h *Holder) Dropped() (Release, bool) {
	if h.phase != ended {
		return Release{}, false
	}
	h.phase, h.releasing = idle, true
	return h.release(), true
}

func (h *Holder) release() Release { return Release{Node: h.node, Session: h.session} }
