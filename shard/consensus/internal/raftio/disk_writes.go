package raftio

import (
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"
)

const (
	// writeStep is how long a write that failed waits until it is repeated.
	writeStep = 250 * time.Millisecond
	// slowSteps is after how many steps a write that hangs counts as failed. On a disk that is always slow, it may take three times
	// as long as usual, up to maxSlowSteps.
	slowSteps, maxSlowSteps = 4, 24
)

var (
	errSlowDisk = fmt.Errorf("a write to the data directory has taken more than %v", slowSteps*writeStep)
	errEnding   = errors.New("the node is stopping")
)

// diskWrites repeats each write of raft's log and votes until it succeeds or the node ends. Raft's
// main goroutine waits meanwhile, so that to other nodes this one looks like a paused process: it
// acknowledges nothing, does not vote, and later continues where it was.
//
// Raft gets no error of the disk, which it would not treat like that:
//
//	1 The leader's disk is full: raft steps down. 2 Its log is as long as any other, so it is
//	  elected again; it cannot write the first entry of its term, and steps down. 3 This
//	  repeats: no other node waits long enough to stand for election, and all sessions expire.
//
// Nor may another write follow one whose result is unknown:
//
//	1 StoreLogs(7, 8) hangs; raft gets an error, and stores an entry 7 of a new leader. 2 The
//	  first write completes: after a restart the log ends with an 8 that no majority has.
type diskWrites struct {
	log     *slog.Logger
	ended   <-chan struct{}
	changed func() // err has changed
	latency latency
	failed  atomic.Pointer[error]
	// abandoned is set when a write was not complete at the end of the node. It may still take effect,
	// so nothing is written or deleted after it, although raft runs on for a moment.
	abandoned atomic.Bool
}

// err returns why this node cannot write, or nil.
func (d *diskWrites) err() error {
	if err := d.failed.Load(); err != nil {
		return *err
	}
	return nil
}

// do runs a write, and repeats it until it succeeds. It returns an error only if the node ends first. Time is counted in steps,
// because a process that was paused has not waited for its disk.
func (d *diskWrites) do(write func() error) error {
	if d.abandoned.Load() {
		return errEnding
	}
	limit := min(max(slowSteps, int(3*d.latency.usual()/writeStep)), maxSlowSteps)
	defer d.latency.measure()()
	done := make(chan error, 1)
	try := func() { done <- write() }
	go try()
	tick := time.NewTicker(writeStep)
	defer tick.Stop()
	writing, failures := true, 0
	for steps := 1; ; {
		select {
		case err := <-done:
			if err == nil {
				d.setError(nil)
				return nil
			}
			writing = false
			failures++
			if failures > 1 {
				d.setError(fmt.Errorf("cannot write to the data directory: %w", err))
			}
		case <-tick.C: // a write that works is complete by now, also while the node ends
			select {
			case <-d.ended:
				d.abandoned.Store(true)
				return errEnding
			default:
			}
			if !writing {
				writing = true
				go try()
			}
			steps++
			if steps > limit && failures == 0 {
				d.setError(errSlowDisk)
			}
		}
	}
}

func (d *diskWrites) setError(err error) {
	before := d.err()
	if err == nil {
		d.failed.Store(nil)
	} else {
		d.failed.Store(&err)
	}
	switch {
	case before == nil && err != nil:
		d.log.Error("the disk of the data directory is failing; retrying the write", "error", err)
	case before != nil && err == nil:
		d.log.Info("the data directory can be written again")
	default:
		return
	}
	d.changed()
}
