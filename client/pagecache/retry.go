package pagecache

import (
	"context"
	"time"
)

// retry serves the first request after a pause. It begins a new pause, whose requests wait for its verdict for at most maxWait.
// So a crowd shares a rendering if the URL has become a page, and otherwise keeps its headers:
//
//	1: a URL redirects until a sale opens. 2: a crowd comes. 3: each of its requests counts as a first one, and runs the handler.
func (v *visit) retry(name uint64, why *reason) {
	undecided, decided := context.WithTimeout(context.Background(), maxWait)
	defer decided()
	v.decided = decided
	v.h.known.Put(v.key, pause{until: time.Now().Add(longPause), why: why, verdict: undecided.Done()})
	hasReturned := false
	defer func() {
		if !hasReturned { // the handler has panicked
			v.remember(pause{why: incomplete, isFailure: true})
		}
	}()
	v.serveFirst(name)
	hasReturned = true
}

// recall returns what is known of the URL, after the verdict of a retry that is under way.
func (v *visit) recall() (_ pause, isKnown bool) {
	paused, isKnown := v.h.known.Get(v.key)
	if paused.verdict == nil {
		return paused, isKnown
	}
	select {
	case <-paused.verdict:
	case <-v.r.Context().Done():
	}
	v.began = time.Now()
	return v.h.known.Get(v.key)
}
