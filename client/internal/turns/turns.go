// Package turns lets only as many callers of one client write a key at a time as can make progress. The others wait in order.
//
// A crowd on one row can only commit one after the other. If all its writers opened their intents at once, they would
// fill the shard, and most intents would expire before their writers had the row.
//
// # A key is no row
//
// The writers of many rows may all name the key of their list, and must not wait for each other. They look just like the
// buyers of one product who each name their cart. Three rules tell the two apart:
//
//   - A key gains places while more writers do not make its commits slower; see window.
//   - Holders that name the same keys count as one for a caller with other keys. So the writers of one locked row do not
//     fill the list's places.
//   - If nothing commits for some time, one caller with a key of its own is let in. If it commits quickly, the key gains a place.
//
// # No deadlock
//
// A caller waits in one queue at a time, and holds no place meanwhile. It takes the places of all its keys at once. Otherwise:
//
//	1: A has the last place of k, and waits for one of j. 2: B has the last place of j, and waits for one of k.
//
// Two busy keys may never have room at the same moment. So a caller that has had to pass up a place may later take one
// beyond the limit.
//
// A place ends after a time, because its holder may wait for a caller in the queue in a way that nobody can see. The queue
// is then slow, but it moves:
//
//	1: A has the last place of k. 2: its write function updates k, with a context that is not derived from its own.
package turns

import (
	"container/list"
	"context"
	"hash/maphash"
	"slices"
	"sync"
	"time"
)

// Queues has the queue of each key that is being written.
type Queues struct {
	Places int // that each key has at least

	mu       sync.Mutex
	byKey    map[string]*queue
	convoys  map[uint64]*convoy
	arrivals uint64
}

// Turn is the right of one caller to write.
type Turn struct {
	// Since is when the caller's time for retries has begun. Its wait counts only as far as its queue made no
	// progress. Otherwise each caller of a long queue would wait for the whole of that time in an outage.
	Since time.Time

	queues   *Queues
	keys     []string
	keysHash uint64
	limit    time.Duration
	admitted chan struct{}
	expiry   *time.Timer

	// Queues.mu guards these.
	arrival    uint64
	waitsIn    *queue
	index      int // in waitsIn
	convoy     *convoy
	follows    *list.Element // in convoy; nil for its leader
	passedUp   []*queue
	places     []*queue
	began      time.Time
	isProbe    bool // it was let in by checkStall
	hadOwnKey  bool
	progressed bool
}

var seed = maphash.MakeSeed()

// Await returns a turn that lasts until End, or at most for limit. It fails only if ctx ends. The keys must be distinct.
func (q *Queues) Await(ctx context.Context, keys []string, limit time.Duration) (*Turn, error) {
	t := &Turn{Since: time.Now(), queues: q, keys: keys, limit: limit, admitted: make(chan struct{})}
	for _, key := range keys {
		t.keysHash += maphash.String(seed, key)
	}
	if !q.arrive(t) {
		select {
		case <-t.admitted:
		case <-ctx.Done():
			t.release()
			return nil, ctx.Err()
		}
	}
	t.expiry = time.AfterFunc(limit, t.release)
	return t, nil
}

func (q *Queues) arrive(t *Turn) (admitted bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.arrivals++
	t.arrival = q.arrivals
	full := q.obstacle(t)
	if full == nil {
		q.admit(t)
	} else if !q.follow(t) {
		q.enqueue(t, full)
	}
	return full == nil
}

// obstacle returns a queue without room for a turn, or nil. It prefers the one whose holders differ least, which is a row
// rather than a list, and then the one in which the turn waits.
func (q *Queues) obstacle(t *Turn) (full *queue) {
	for _, key := range t.keys {
		line := q.byKey[key]
		switch {
		case line == nil || line.hasRoom(t):
		case full == nil, len(line.holders) < len(full.holders):
			full = line
		case line == t.waitsIn && len(line.holders) == len(full.holders):
			full = line
		}
	}
	return full
}

func (q *Queues) hasOwnKey(t *Turn) bool {
	return slices.ContainsFunc(t.keys, func(key string) bool { return q.byKey[key] == nil })
}

func (q *Queues) enqueue(t *Turn, line *queue) {
	line.insert(t)
	if line.stall == nil && len(t.keys) > 1 {
		line.stall = time.AfterFunc(minStall, func() { q.checkStall(line) })
	}
}

func (q *Queues) admit(t *Turn) {
	if q.byKey == nil {
		q.byKey = make(map[string]*queue)
	}
	t.began = time.Now()
	t.hadOwnKey = q.hasOwnKey(t)
	for _, key := range t.keys {
		line := q.byKey[key]
		if line == nil {
			line = newQueue(key, q.Places)
			q.byKey[key] = line
		}
		line.take(t)
	}
	close(t.admitted)
}

// dispatch admits the first waiters of a queue, or moves them to the queue that holds them up.
func (q *Queues) dispatch(line *queue) {
	for line.waiting.Len() > 0 {
		t := line.waiting[0]
		full := q.obstacle(t)
		if full == line {
			return
		}
		line.remove(t)
		if full == nil || t.convoy != nil && !slices.Contains(t.convoy.keys, full.key) {
			q.leaveConvoy(t, line)
		}
		if full == nil {
			q.admit(t)
			continue
		}
		if line.hasRoom(t) && !slices.Contains(t.passedUp, line) {
			t.passedUp = append(t.passedUp, line)
		}
		q.enqueue(t, full)
	}
	if line.taken == 0 {
		delete(q.byKey, line.key)
	}
}

// checkStall lets one more caller in if the holders of a key seem stuck. It repeats itself while the key has waiters.
func (q *Queues) checkStall(line *queue) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if line.waiting.Len() == 0 {
		line.stall = nil
		return
	}
	line.stall.Reset(minStall)
	if !line.isStalled() {
		return
	}
	// The oldest waiters may all want locked rows, and so may the newest.
	wantsOldest := line.probes%2 == 1
	var probe *Turn
	for _, t := range line.waiting {
		isBetter := probe == nil || wantsOldest == (t.arrival < probe.arrival)
		if isBetter && q.hasOwnKey(t) && q.obstacle(t) == line {
			probe = t
		}
	}
	if probe != nil {
		line.probes++
		probe.isProbe = true
		line.remove(probe)
		q.leaveConvoy(probe, line)
		q.admit(probe)
	}
}

// NoteProgress says that the cache has served the caller. It does nothing for a nil Turn.
func (t *Turn) NoteProgress() {
	if t != nil {
		t.queues.mu.Lock()
		defer t.queues.mu.Unlock()
		t.progressed = true
	}
}

// NoteCommit says that the caller has committed. Its keys gain or lose places by the time that it took. It does nothing for
// a nil Turn.
func (t *Turn) NoteCommit() {
	if t == nil {
		return
	}
	t.queues.mu.Lock()
	defer t.queues.mu.Unlock()
	for _, line := range t.places {
		line.probes = 0
		line.window.committed(t, line.taken, line.waiting.Len() > 0)
	}
}

// End gives the turn up. It may be called more than once, and for a nil Turn.
func (t *Turn) End() {
	if t != nil {
		t.expiry.Stop()
		t.release()
	}
}

// release removes a turn from its queue, or gives its places to the next waiters.
func (t *Turn) release() {
	q := t.queues
	q.mu.Lock()
	defer q.mu.Unlock()
	line := t.waitsIn
	q.leaveConvoy(t, line)
	if line != nil {
		line.remove(t)
		q.dispatch(line)
	}
	for _, line := range t.places {
		line.free(t)
	}
	for _, line := range t.places {
		q.dispatch(line)
	}
	t.places = nil
}
