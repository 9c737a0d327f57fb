package main

import (
	"fmt"
	"sync"
	"time"
)

// The oracle. Each row has a version in the database, which only grows, and a floor here. A read notes the floor before it
// sends its request. If it returns a lower version, that is a violation.
//
// A floor rises only after the event that justifies it, and a read notes it before it begins. So a slow machine can hide a
// violation, but cannot cause one. Only the follower's bound needs a clock.

// level says which events raise the floor of a row.
type level int

const (
	// intentLevel: every writer takes an intent and checks the fence. The floor is the highest version that anyone has seen
	// committed, whatever its writer knows, and whether or not that still lives.
	intentLevel level = iota
	// leaseLevel: a version becomes the floor when an invalidation is acknowledged that was sent after its commit.
	leaseLevel
)

// bound is a version of a row, and how and when it became known.
type bound struct {
	version int64
	reason  string
	at      time.Time
}

// historyLength is how many events of a row are kept to explain a violation.
const historyLength = 8

// knowledge is what the oracle knows of a row.
type knowledge struct {
	mu        sync.Mutex
	committed int64 // the highest version that is certainly committed
	floor     bound
	history   ring[event]
	reported  int64 // the version of the last violation: a stale value is read many times
}

// sawCommitted records that a version is committed. It is right at every level, whoever has seen it.
func (r *row) sawCommitted(version int64, reason string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.committed = max(r.committed, version)
	if r.family.level == intentLevel {
		r.raiseLocked(version, reason)
	}
}

// raise makes a committed version the floor at any level. The caller must have a proof.
func (r *row) raise(version int64, reason string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.raiseLocked(version, reason)
}

func (r *row) raiseLocked(version int64, reason string) {
	if version > r.floor.version {
		r.floor = bound{version, reason, time.Now()}
	}
}

// record adds an event to the history of the row.
func (r *row) record(format string, args ...any) {
	e := event{at: time.Now(), text: fmt.Sprintf(format, args...)}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.history.add(e, historyLength)
}

// invalidation is an ld, lt or flush that is about to be sent. It covers the versions that are committed by then.
type invalidation struct {
	rows     []*row
	versions []int64
}

func beginInvalidation(rows ...*row) invalidation {
	in := invalidation{rows, make([]int64, len(rows))}
	for i, r := range rows {
		r.mu.Lock()
		in.versions[i] = r.committed
		r.mu.Unlock()
	}
	return in
}

// acknowledged raises the lowest version that the rows may still show. Call it after the reply that confirms the invalidation, and
// never after an error.
func (in invalidation) acknowledged(reason string) {
	for i, r := range in.rows {
		r.raise(in.versions[i], reason)
	}
}

// read is a read that is about to be sent.
type read struct {
	row   *row
	floor bound
	began time.Time
}

func beginRead(r *row) read {
	r.mu.Lock()
	defer r.mu.Unlock()
	return read{r, r.floor, time.Now()}
}

// judge returns the violation if a read must not return this value, else nil. reader says who read it, and how.
func (rd read) judge(value []byte, reader string) *violation {
	r := rd.row
	version, ok := r.versionOf(value)
	if ok && version >= rd.floor.version {
		r.sawCommitted(version, "an earlier read")
		return nil
	}
	v := &violation{read: rd, ended: time.Now(), reader: reader, got: fmt.Sprint("version ", version)}
	if !ok {
		version, v.got = -1, fmt.Sprintf("%d bytes that are no value of the row, %.60q", len(value), value)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	v.repeated, r.reported = r.reported == version, version
	v.history = r.history.all()
	return v
}

// check judges a read, and counts it.
func (r *run) check(rd read, value []byte, reader string) {
	r.figures.add("reads", 1)
	if v := rd.judge(value, reader); v != nil {
		r.violations.add(v)
	}
}
