package server

import (
	"sync/atomic"

	"github.com/leasecache/leasecache/protocol"
)

// outcome is the result of a command. A counter has a verb and an outcome as its labels.
type outcome uint8

const (
	outcomeOK outcome = iota
	outcomeHit
	outcomeStale       // a stale value, for a client that accepts one
	outcomeMiss        // also: no lease or intent with that token
	outcomeGranted     // the client got a lease
	outcomeBusy        // another client has the lease
	outcomeQuarantined // read the source: a writer's intent is open
	outcomeDoubt       // read the source: the key is in doubt
	outcomeUnproven    // read the source: the key is followed, and has no proof
	outcomeTouched     // mg found a value and changed its expiry
	outcomeStored
	outcomeNotStored
	outcomeBroken   // the data block is not as long as announced
	outcomeTooLarge // the data block is above the limit
	outcomeGaveBack // a lease was released
	outcomeLate     // an intent ended after it had expired
	outcomeError    // an error of the client
	outcomeUnavailable
	outcomeCount
)

var outcomeNames = [outcomeCount]string{
	"ok", "hit", "stale", "miss", "granted", "busy", "quarantined", "doubt", "unproven",
	"touched", "stored", "not_stored", "broken", "too_large", "gave_back", "late", "error", "unavailable",
}

func (o outcome) String() string { return outcomeNames[o] }

type counters struct {
	commands [protocol.VerbCount][outcomeCount]atomic.Uint64

	// Requests that were forwarded: executed, not executed, unknown.
	forwarded, forwardsRefused, forwardsUnknown atomic.Uint64

	unavailable [reasonCount]atomic.Uint64

	flushes atomic.Uint64

	metaFound [metaKinds]atomic.Uint64

	closedAsOther [protocol.CloseReasons]atomic.Uint64

	// Only memcached's stats distinguish these.
	compared  [3]atomic.Uint64    // stores that compare versions, by compareHit and so on
	meta      [2][2]atomic.Uint64 // ma, by countUp or countDown, then countHit or countMiss
	inPlace   atomic.Uint64       // numbers that were changed in place, which memcached does not count as stores
	authCmds  atomic.Uint64
	authFails atomic.Uint64
}

// What an mg has found. Its outcome is a hit for each, as in memcached, but the hit rate must tell them apart.
const (
	metaValue = iota
	metaStale
	metaStub // no value: this reader or another one loads it
	metaKinds
)

// Results of a store that compares versions.
const (
	compareHit = iota
	compareMiss
	compareOther // the item has another version
)

const (
	countHit, countMiss = 0, 1
	countUp, countDown  = 0, 1
)

func (c *counters) add(v protocol.Verb, o outcome) { c.commands[v][o].Add(1) }

func (c *counters) refused(r protocol.CloseReason) { c.closedAsOther[r].Add(1) }

// of returns the sum of some outcomes of a verb.
func (c *counters) of(v protocol.Verb, outcomes ...outcome) uint64 {
	var n uint64
	for _, o := range outcomes {
		n += c.commands[v][o].Load()
	}
	return n
}

// all returns the sum of all outcomes of a verb.
func (c *counters) all(v protocol.Verb) uint64 {
	var n uint64
	for o := range c.commands[v] {
		n += c.commands[v][o].Load()
	}
	return n
}

// Commands count their outcome when they reply. The functions below also count what only
// memcached's stats distinguish.

func (e *executor) count(v protocol.Verb, o outcome) {
	e.watched.outcome = o
	if e.outcomes.n > 0 && (e.outcomes.verb != v || e.outcomes.outcome != o) {
		e.flushOutcomes()
	}
	e.outcomes.verb, e.outcomes.outcome = v, o
	e.outcomes.n++
}

// outcomeRun is a number of successive requests with the same outcome, which are counted
// together, before the replies leave.
type outcomeRun struct {
	verb    protocol.Verb
	outcome outcome
	n       uint64

	metaFound [metaKinds]uint32 // since the last run of mg was counted
}

func (e *executor) flushOutcomes() {
	if e.outcomes.n > 0 {
		e.srv.stats.commands[e.outcomes.verb][e.outcomes.outcome].Add(e.outcomes.n)
		e.outcomes.n = 0
		if e.outcomes.verb == protocol.VerbMG {
			e.flushMetaFound()
		}
	}
}

func (e *executor) flushMetaFound() {
	for kind, n := range e.outcomes.metaFound {
		if n > 0 {
			e.srv.stats.metaFound[kind].Add(uint64(n))
		}
	}
	e.outcomes.metaFound = [metaKinds]uint32{}
}

// countEdit counts a meta command by the editor's result.
func (e *executor) countEdit(req *protocol.Request) {
	ed := &e.editor
	switch ed.result {
	case editStored:
		switch {
		case req.Verb == protocol.VerbMD && !req.MarkStale, // marking an item is not a deletion
			req.Verb == protocol.VerbMA && ed.oldSize >= 0: // otherwise it was created
			e.count(req.Verb, outcomeHit)
		default:
			e.count(req.Verb, outcomeStored)
		}
	case editNotFound:
		e.count(req.Verb, outcomeMiss)
	case editNonNumeric:
		e.count(req.Verb, outcomeError)
	default:
		e.count(req.Verb, outcomeNotStored)
	}
}

// countCompare counts stores that compare versions: cas, and ms with C if it sets or replaces.
// As in memcached, append and prepend do not count.
func (e *executor) countCompare(req *protocol.Request) {
	meta := req.Verb == protocol.VerbMS && req.HasCompareCAS && (req.Mode == 'S' || req.Mode == 'R')
	if !meta && req.Verb != protocol.VerbCAS {
		return
	}
	compared := &e.srv.stats.compared
	switch e.editor.result {
	case editStored:
		compared[compareHit].Add(1)
	case editNotFound:
		compared[compareMiss].Add(1)
	case editExists:
		compared[compareOther].Add(1)
	}
}

// countMeta counts ma as incr or decr. A new number is neither a hit nor a miss.
func (e *executor) countMeta(req *protocol.Request) {
	way := countUp
	if req.Mode == 'D' {
		way = countDown
	}
	counts := &e.srv.stats.meta[way]
	switch {
	case e.editor.result == editStored && e.editor.oldSize >= 0:
		counts[countHit].Add(1)
		e.countInPlace()
	case e.editor.result == editNotFound:
		counts[countMiss].Add(1)
	}
}

// countInPlace counts a number that replaced one of the same length.
func (e *executor) countInPlace() {
	if e.editor.oldSize == e.editor.newSize {
		e.srv.stats.inPlace.Add(1)
	}
}
