package demo

import (
	"sync"
	"time"
)

// judge decides whether a read was stale. The database makes the versions, in the UPDATE itself, and they are part of the cached
// value. A read is stale if a newer version was known before the read began. There are two such moments:
//
//   - after commit: the database had acknowledged the COMMIT. Intents promise that no such read is stale, leases do not.
//   - after ack: the writer's whole call had returned, with its delete, its invalidation or the end of its intent. Leases and intents
//     promise that no such read is stale.
//
// A read that overlaps the commit may return either version. So a version is recorded after COMMIT has returned, and read before the
// read begins: no read is called stale that could be right. Reads from the database are judged like reads from the cache.
type judge []history

// history has the versions of one product.
type history struct {
	mu        sync.Mutex
	acked     int64               // highest version whose writer's call has returned
	committed int64               // highest version whose COMMIT has returned
	times     map[int64]time.Time // when the COMMIT of each version returned
}

// reading is what was known when a read began.
type reading struct {
	acked, committed int64
	at               time.Time
}

type verdict struct {
	afterAck, afterCommit bool          // afterAck implies afterCommit
	age                   time.Duration // how long a newer version had been committed when the read began
}

// newJudge starts with the versions in the database, by product.
func newJudge(versions []int64) judge {
	j := make(judge, len(versions))
	for i, v := range versions {
		j[i].acked, j[i].committed, j[i].times = v, v, make(map[int64]time.Time)
	}
	return j
}

// commit records that the COMMIT of a version has returned.
func (j judge) commit(id int, version int64, at time.Time) {
	h := &j[id]
	h.mu.Lock()
	defer h.mu.Unlock()
	h.committed = max(h.committed, version)
	h.times[version] = at
}

// ack records that the writer's call for a version has returned without an error.
func (j judge) ack(id int, version int64) {
	h := &j[id]
	h.mu.Lock()
	defer h.mu.Unlock()
	h.acked = max(h.acked, version)
}

// begin records which versions of a row were committed and acknowledged, right before a read.
func (j judge) begin(id int) reading {
	h := &j[id]
	h.mu.Lock()
	defer h.mu.Unlock()
	return reading{h.acked, h.committed, time.Now()}
}

// judge returns the verdict on a read that returned this version.
func (j judge) judge(id int, r reading, version int64) verdict {
	v := verdict{afterAck: version < r.acked, afterCommit: version < r.committed}
	if v.afterCommit {
		h := &j[id]
		h.mu.Lock()
		defer h.mu.Unlock()
		for newer := version + 1; newer <= h.committed; newer++ { // writers may record their commits in another order
			if at, ok := h.times[newer]; ok {
				v.age = max(v.age, r.at.Sub(at))
			}
		}
	}
	return v
}
