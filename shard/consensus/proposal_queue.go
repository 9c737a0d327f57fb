package consensus

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/leasecache/leasecache/shard"
	"github.com/leasecache/leasecache/shard/consensus/internal/raftio"
	"github.com/leasecache/leasecache/shard/control"
)

const (
	// gather is how long a renewal waits for others, so that a large cluster writes about four
	// entries a second.
	gather          = 250 * time.Millisecond
	maxRenewalPause = time.Second // see take
	// maxRenewals is how many renewals one entry has.
	maxRenewals = 4096
	maxRequests = 4096
	// maxProposed is how many requests may wait for their commit. So the next write always has room for the renewals.
	maxProposed = raftio.MaxBatch / 2
)

// proposalQueue has the entries that a leader is to propose. Nodes repeat a request until their State shows its result, so it keeps only one
// copy of each until that is committed. Otherwise a backlog would feed itself:
//
//	1 Sixteen moves are cancelled, and each Cancel is repeated. 2 The copies arrive faster than the disk writes them. 3 The renewals
//	  wait behind them, and all sessions expire. 4 Now every node repeats its registration too.
//
// What exceeds the limits is dropped. It is safe for concurrent use.
type proposalQueue struct {
	mu       sync.Mutex
	renewals map[shard.Session]uint64 // the newest number
	first    time.Time                // when the oldest of them came
	paused   time.Time                // until when they wait in any case
	waiting  []queuedRequest
	topics   map[string]bool // of the waiting and the proposed requests
}

type queuedRequest struct {
	entry control.Entry
	topic string
}

// topicOf is the same for a request and its repetitions.
func topicOf(e control.Entry) string {
	if r, ok := e.(control.Register); ok {
		r.Count = 0
		e = r
	}
	return string(control.Encode(e))
}

func (q *proposalQueue) add(e control.Entry) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.topics == nil {
		q.topics, q.renewals = make(map[string]bool), make(map[shard.Session]uint64)
	}
	if renew, ok := e.(control.Renew); ok {
		if len(q.renewals) == 0 {
			q.first = time.Now()
		}
		for _, r := range renew.Renewals[:min(len(renew.Renewals), maxRenewals-len(q.renewals))] {
			q.renewals[r.Session] = max(q.renewals[r.Session], r.Seq)
		}
	} else if topic := topicOf(e); !q.topics[topic] && len(q.waiting) < maxRequests {
		q.topics[topic], q.waiting = true, append(q.waiting, queuedRequest{e, topic})
	}
}

// take returns what to propose now. The caller must call done for each request.
//
// Renewals wait until those of all sessions are there, or until the first one has waited long enough. On a slow disk they also wait for two
// writes after the last ones, because the leader cannot commit those while it writes. But they never wait behind a request.
func (q *proposalQueue) take(sessions int, slowWrite time.Duration) (renewals []control.Renewal, requests []queuedRequest) {
	q.mu.Lock()
	defer q.mu.Unlock()
	proposed := len(q.topics) - len(q.waiting)
	n := min(len(q.waiting), maxProposed-proposed)
	requests, q.waiting = q.waiting[:n], q.waiting[n:]
	if len(q.renewals) > 0 && (n > 0 || !time.Now().Before(q.paused) && (time.Since(q.first) >= gather || len(q.renewals) >= sessions)) {
		q.paused = time.Now().Add(min(2*slowWrite+slowWrite/8, maxRenewalPause))
		for _, session := range slices.Sorted(maps.Keys(q.renewals)) {
			renewals = append(renewals, control.Renewal{Session: session, Seq: q.renewals[session]})
		}
		clear(q.renewals)
	}
	return renewals, requests
}

// done forgets a request that was committed, or has failed. It reports whether others are waiting.
func (q *proposalQueue) done(r queuedRequest) (more bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	delete(q.topics, r.topic)
	return len(q.waiting) > 0
}

// nextDue returns when the renewals must be taken, or limit if that is sooner.
func (q *proposalQueue) nextDue(limit time.Duration) time.Duration {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.renewals) == 0 {
		return limit
	}
	return min(limit, max(gather-time.Since(q.first), time.Until(q.paused)))
}

// clear drops all that was not taken.
func (q *proposalQueue) clear() {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, r := range q.waiting {
		delete(q.topics, r.topic)
	}
	q.waiting = nil
	clear(q.renewals)
}
