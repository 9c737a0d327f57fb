package command

import (
	"errors"

	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/server/durable"
	"github.com/leasecache/leasecache/server/internal/edit"
	"github.com/leasecache/leasecache/server/internal/forward"
	"github.com/leasecache/leasecache/server/internal/stats"
	"github.com/leasecache/leasecache/server/owner"
)

// Commands count their outcome when they reply, and some also count what only memcached's stats distinguish.

func (e *executor) count(v protocol.Verb, o stats.Outcome) {
	e.watched.outcome = o
	e.tally.Add(v, o, 1)
}

// countEdit counts a meta command by the editor's result.
func (e *executor) countEdit(req *protocol.Request) {
	ed := &e.editor
	switch ed.Result {
	case edit.Stored:
		switch {
		case req.Verb == protocol.VerbMD && !req.MarkStale, // marking an item is not a deletion
			req.Verb == protocol.VerbMA && ed.OldSize >= 0: // otherwise it was created
			e.count(req.Verb, stats.Hit)
		default:
			e.count(req.Verb, stats.Stored)
		}
	case edit.NotFound:
		e.count(req.Verb, stats.Miss)
	case edit.NonNumeric:
		e.count(req.Verb, stats.Error)
	default:
		e.count(req.Verb, stats.NotStored)
	}
}

// countCompare counts stores that compare versions: cas, and ms with C if it sets or replaces.
// As in memcached, append and prepend do not count.
func (e *executor) countCompare(req *protocol.Request) {
	meta := req.Verb == protocol.VerbMS && req.HasCompareCAS && (req.Mode == 'S' || req.Mode == 'R')
	if !meta && req.Verb != protocol.VerbCAS {
		return
	}
	compared := &e.node.Stats.Compared
	switch e.editor.Result {
	case edit.Stored:
		compared.Hits.Add(1)
	case edit.NotFound:
		compared.Misses.Add(1)
	case edit.Exists:
		compared.Others.Add(1)
	}
}

// countMeta counts ma as incr or decr. A new number is neither a hit nor a miss.
func (e *executor) countMeta(req *protocol.Request) {
	counts := &e.node.Stats.MetaIncr
	if req.Mode == 'D' {
		counts = &e.node.Stats.MetaDecr
	}
	switch {
	case e.editor.Result == edit.Stored && e.editor.OldSize >= 0:
		counts.Hits.Add(1)
		e.countInPlace()
	case e.editor.Result == edit.NotFound:
		counts.Misses.Add(1)
	}
}

// countInPlace counts a number that replaced one of the same length.
func (e *executor) countInPlace() {
	if e.editor.OldSize == e.editor.NewSize {
		e.node.Stats.InPlace.Add(1)
	}
}

// countLocalRejection counts a request that this node's owner rejected.
func (n *Node) countLocalRejection(err error) {
	why := stats.NotAgreed
	switch {
	case errors.Is(err, owner.ErrNoSession):
		why = stats.NoSession
	case errors.Is(err, owner.ErrNotOwner), errors.Is(err, durable.ErrAway):
		why = stats.Moving
	case errors.Is(err, owner.ErrStopping), errors.Is(err, forward.ErrStopping):
		why = stats.Stopping
	case errors.Is(err, owner.ErrOvertaken):
		why = stats.Overtaken
	case errors.Is(err, durable.ErrFull), errors.Is(err, durable.ErrDisk), errors.Is(err, durable.ErrTooLarge):
		why = stats.OverCapacity
	case errors.Is(err, lease.ErrFull):
		why = stats.IntentsFull
	}
	n.Stats.Rejected[why].Add(1)
}

// executeSampled is executeNext for a request of the sample. Its latency counts on the node of its client, and
// its keys count on their owners.
func (e *executor) executeSampled(req *protocol.Request) (whole bool) {
	weight := e.countdown.Weight
	e.countdown = e.node.Stats.Sampler.Next()
	if e.peerResult == nil {
		e.timing = stats.Timing{Since: e.at.Now, Weight: weight, Verb: req.Verb}
	}
	whole = e.executeAgain(req)
	if whole {
		e.node.Stats.Latencies.Replied(e.takeTiming())
	}
	e.node.Stats.Sampler.AddKeys(e.at.Now, req, weight, e.node.Forwarder.Routes)
	return whole
}

// executeAgain is executeNext for a request that has had its chance to be sampled.
func (e *executor) executeAgain(req *protocol.Request) (whole bool) {
	e.countdown.Skip++
	return e.executeNext(req)
}

// takeTiming returns the timing of the current request to the code that will have its reply.
func (e *executor) takeTiming() (t stats.Timing) {
	t, e.timing = e.timing, stats.Timing{}
	return t
}
