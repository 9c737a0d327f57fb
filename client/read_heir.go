package client

import (
	"context"
	"slices"
	"time"
)

// succession chooses the heir of a lease: the waiting reader that should use it. A load ends with the reader that has
// begun it. If the first reader to wake got the lease:
//
//	A26. 1: a load takes 3 s, and a job waits for a minute. 2: one of a crowd gets the lease, and leaves after 2 s. 3: the next
//	one of the crowd gets it, and so on. The key is never filled.
//
// The heir runs its own loader with its own context. The fields are guarded by sharedReads.mu.
type succession struct {
	heir  *reader
	token uint64 // of the lease for which heir was chosen
	// quitterCame is when the call began that has last ended a load with a lease. Earlier readers that still wait have outwaited it.
	quitterCame time.Time
}

// noDeadline stands for the time that a reader without a deadline will wait.
const noDeadline = 24 * time.Hour

// staysUntil returns the value for reader.staysUntil.
func staysUntil(ctx context.Context, came time.Time) time.Time {
	if deadline, ok := ctx.Deadline(); ok {
		return deadline
	}
	return came.Add(noDeadline)
}

// leftToHeir reports whether r must leave the key's lease to another reader, which it then wakes. It compares the readers once for
// each lease, and again only if the heir is gone.
func (k *missedKey) leftToHeir(r *reader) bool {
	if !k.mayInherit(r) {
		return false
	}
	if slices.ContainsFunc(k.loads, (*sharedLoad).isEnding) { // its end wakes r
		return true
	}
	s := &k.succession
	if s.token != k.lease.Token || !k.mayInherit(s.heir) {
		s.token = k.lease.Token
		s.heir = r
		for other := range k.readers.all() {
			if k.mayInherit(other) && s.outlasts(other, s.heir) {
				s.heir = other
			}
		}
	}
	if s.heir == r {
		return false
	}
	s.heir.signal()
	return true
}

func (k *missedKey) mayInherit(r *reader) bool {
	return k.readers.has(r) && !r.staysUntil.IsZero() && r.load == nil && !r.alone && r.hit == nil
}

// outlasts reports whether a is likely to wait longer than b. To have outwaited a loader counts for more than a deadline, because a
// request of net/http has none, and is cancelled when its caller leaves.
func (s *succession) outlasts(a, b *reader) bool {
	aHasOutwaited := a.came.Before(s.quitterCame)
	bHasOutwaited := b.came.Before(s.quitterCame)
	if aHasOutwaited != bHasOutwaited {
		return aHasOutwaited
	}
	return a.staysUntil.After(b.staysUntil)
}

// expectEnd marks a load whose owner has left as ending, before its lease is released. No heir is chosen until that load is finished:
//
//	A26. 1: the job shares a load whose owner quits. 2: the lease is released, and the next one comes at once. 3: the job
//	still waits for the old load, so one of the crowd gets the lease.
func (s *sharedReads) expectEnd(l *sharedLoad) {
	s.mu.Lock()
	defer s.mu.Unlock()
	l.ending = true
}

func (l *sharedLoad) isEnding() bool { return l.ending }

// noteEnd remembers when the owner of a load came, if the load has ended because of that owner.
func (s *succession) noteEnd(l *sharedLoad, out *outcome) {
	if out.own && l.token != 0 {
		s.quitterCame = l.owner.came
	}
}

// replaceHeir wakes the readers of a key if the one that has left was to get the lease. They must then choose again.
func (k *missedKey) replaceHeir(gone *reader) {
	if gone != k.succession.heir || k.lease == nil {
		return
	}
	for r := range k.readers.all() {
		r.signal()
	}
}
