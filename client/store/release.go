package store

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/internal/routing"
)

// maxRelease limits how long an outage holds up a caller that has done its work.
const maxRelease = 2 * time.Second

// release removes the lock. It returns an error only if the lock was lost, or the user may not delete it. After other failures, end
// repeats it.
func (h *holder) release(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, min(maxRelease, time.Until(h.until)))
	defer cancel()
	err := h.removeLock(ctx)
	h.stored = !isFinal(err)
	if h.stored {
		return nil
	}
	return err
}

// isFinal reports whether it is of no use to repeat a release with this result.
func isFinal(err error) bool {
	return err == nil || errors.Is(err, ErrLockLost) || errors.Is(err, client.ErrDenied)
}

func (h *holder) removeLock(ctx context.Context) error {
	for {
		if removed, err := h.remove(ctx, h.key, h.lock.version); removed || err != nil {
			return err
		}
		if err := h.recognize(ctx); err != nil { // the reply to a renewal may have been lost
			return err
		}
	}
}

// end is the last step of each call. It frees, in the background, a lock that the call may have left.
func (h *holder) end() {
	if h.abandoned == nil && !h.stored && !h.unsure {
		h.plain.Locks.End()
		return
	}
	go func() {
		defer h.plain.Locks.End()
		if h.abandoned != nil {
			<-h.abandoned
		}
		if h.stored || h.unsure {
			h.cleanUp()
		}
	}()
}

// lateFor is how long after a node's next reply it may still execute an unanswered request of another connection.
const lateFor = 3 * time.Second

// cleanUp removes, in the background, a lock that this holder may still have. It goes on until the lock is gone, it has expired, or
// the client is closed.
func (h *holder) cleanUp() {
	ctx, cancel := context.WithTimeout(h.plain.Router.Context(), time.Duration(h.seconds)*time.Second+lateFor)
	defer cancel()
	var answered time.Time
	for pauses := (routing.Backoff{}); ; {
		if isFinal(h.removeIfOwn(ctx)) {
			answered = cmp.Or(answered, time.Now())
			if !h.unsure || time.Since(answered) >= lateFor {
				return
			}
		}
		if !pauses.Wait(ctx, h.plain.Router, routing.Unlimited) {
			return
		}
	}
}

func (h *holder) removeIfOwn(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, maxRelease)
	defer cancel()
	if err := h.recognize(ctx); err != nil {
		return err
	}
	return h.removeLock(ctx)
}
