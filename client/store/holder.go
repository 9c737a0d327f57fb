package store

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/leasecache/leasecache/client"
	"github.com/leasecache/leasecache/client/internal/conn"
	"github.com/leasecache/leasecache/client/internal/plain"
	"github.com/leasecache/leasecache/client/internal/routing"
	"github.com/leasecache/leasecache/internal/nap"
)

// holder is one call of Lock.Do.
//
// A lock is a value that was added, and its token is that value's version, which only grows for a key. A renewal stores the value
// again. Renewal and release name the last version, so they never touch the lock of the next holder:
//
//	1: A pauses. 2: its lock expires, and B takes it. 3: A wakes, and deletes B's lock.
//
// Once the lock may have another holder, neither is sent without a look, because a node without a session removes
// the value of a request that it refuses. After a lost reply the holder does not know the version. It then
// recognizes its lock by the random value.
type holder struct {
	contest
	lock      item
	token     uint64
	unsure    bool       // an add with an unknown outcome may have stored the lock, or may still
	stored    bool       // the node may still have the lock from an acknowledged request
	abandoned chan error // gets the result of an attempt whose caller has left; nil if there is none
	until     time.Time  // the lock certainly lasts until then, unless its node loses it
}

// validFor is how long a lock lasts from before its request. The clocks of two machines may differ in speed by a fifth.
func (h *holder) validFor() time.Duration { return time.Duration(h.seconds) * time.Second / 5 * 4 }

// await is attempt for a caller that waits.
func (h *holder) await(ctx context.Context) error {
	turn, err := h.hooks.Changers.Await(ctx, []string{h.key}, routing.Unlimited)
	if err != nil {
		return err
	}
	defer turn.End()
	h.enter(ctx)
	defer h.leave()
	for {
		if err := h.attempt(ctx); !errors.Is(err, ErrLocked) {
			return err
		}
		if !h.waitAfterLoss(ctx) {
			return fmt.Errorf("%w; then: %w", ErrLocked, ctx.Err())
		}
	}
}

// try is attempt for a caller that does not wait.
func (h *holder) try(ctx context.Context) error {
	h.enter(ctx)
	return h.attempt(ctx)
}

// attempt is acquire, but its request outlives a caller that gives up, so that end learns the outcome.
func (h *holder) attempt(ctx context.Context) error {
	switch {
	case h.plain.Locks.Closed():
		return client.ErrClosed
	case ctx.Err() != nil:
		return ctx.Err()
	case ctx.Done() == nil:
		return h.acquire(ctx)
	}
	detached, cancel := context.WithCancel(context.WithoutCancel(ctx))
	result := make(chan error, 1)
	go func() {
		defer cancel()
		result <- h.acquire(detached)
	}()
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		h.abandoned = result
		time.AfterFunc(maxRelease, cancel)
		if h.plain.Router.Owner([]byte(h.key)).InTrouble {
			return fmt.Errorf("%w; then: %w", client.ErrUnavailable, ctx.Err())
		}
		return ctx.Err()
	}
}

// acquire makes one attempt to take the lock. It returns ErrLocked if another holder has the lock.
func (h *holder) acquire(ctx context.Context) error {
	err := h.addLock(ctx)
	if h.unsure && err != nil && !errors.Is(err, ErrLocked) && !errors.Is(err, ErrOutcomeUnknown) {
		return fmt.Errorf("%w; then: %w", ErrOutcomeUnknown, err)
	}
	return err
}

// addLock repeats an attempt whose outcome is unknown.
func (h *holder) addLock(ctx context.Context) error {
	began := time.Now()
	for pause := new(pauses); ; {
		sent := time.Now()
		version, err := h.add(ctx, h.key, h.lock)
		if errors.Is(err, ErrOutcomeUnknown) {
			h.unsure = true
		}
		switch {
		case err == nil:
			h.lock.version, h.token = version, version
			return h.confirm(ctx, sent)
		case errors.Is(err, ErrExists):
			return h.reclaim(ctx)
		case !errors.Is(err, ErrOutcomeUnknown), time.Since(began) >= h.plain.RetryFor, !pause.wait(ctx):
			return err
		}
	}
}

// reclaim acquires a lock that an earlier attempt may have added without getting a reply.
func (h *holder) reclaim(ctx context.Context) error {
	if !h.unsure {
		return ErrLocked
	}
	err := h.recognize(ctx)
	if errors.Is(err, ErrLockLost) {
		return ErrLocked
	}
	if err != nil {
		return err
	}
	h.token = h.lock.version
	return h.confirm(ctx, time.Time{})
}

// confirm sets the time of a new lock. It renews one that is not fresh, as after a wait for a takeover.
func (h *holder) confirm(ctx context.Context, sent time.Time) error {
	h.stored = true
	h.until = sent.Add(h.validFor())
	if time.Since(sent) < h.renewEvery() {
		return nil
	}
	err := h.renew(ctx)
	if errors.Is(err, ErrLockLost) {
		return ErrLocked
	}
	return err
}

func (h *holder) renewEvery() time.Duration { return h.validFor() / 4 }

// renewalPause is shorter for a lock that can outlast a takeover, so that more of its time is left for that.
func (h *holder) renewalPause() time.Duration {
	if h.plain.Router.IsDurable([]byte(h.key)) {
		return h.renewEvery() / 2
	}
	return h.renewEvery()
}

// recognize learns the version of the lock, or returns ErrLockLost.
func (h *holder) recognize(ctx context.Context) error {
	found, err := h.read(ctx, h.key, flagsRead)
	switch {
	case errors.Is(err, ErrNotFound):
		return fmt.Errorf("%w: its node no longer has it", ErrLockLost)
	case err != nil:
		return err
	case !bytes.Equal(found.data, h.lock.data):
		return fmt.Errorf("%w: another holder has it", ErrLockLost)
	}
	h.lock.version = found.version
	return nil
}

// renew extends the lock, or returns ErrLockLost if it is certainly gone, or may be.
func (h *holder) renew(ctx context.Context) error {
	for {
		sent := time.Now()
		version, err := h.swap(ctx, h.key, h.lock)
		switch {
		case errors.Is(err, plain.ErrRemoved):
			return fmt.Errorf("%w: %w", ErrLockLost, err)
		case err != nil:
			return err
		case version != 0:
			h.lock.version, h.until = version, sent.Add(h.validFor())
			return nil
		}
		if err := h.recognize(ctx); err != nil {
			return err
		}
	}
}

// run calls fn under the lock.
func (h *holder) run(ctx context.Context, fn func(context.Context, uint64) error) (err error) {
	held, lose := context.WithCancelCause(ctx)
	defer lose(nil)
	// The lock is also kept after ctx has ended, because fn may still be running.
	keeping, stop := context.WithCancel(context.WithoutCancel(ctx))
	kept := make(chan error, 1)
	token := h.token
	go func() {
		lost := h.keep(keeping, lose)
		if lost != nil {
			lose(lost)
		}
		kept <- lost
	}()
	defer func() {
		stop()
		lost := <-kept
		if lost == nil {
			lost = h.release(context.WithoutCancel(ctx))
		}
		h.noteWin()
		if lost != nil {
			err = errors.Join(lost, err)
		}
	}()
	return fn(held, token)
}

var errNotRenewed = fmt.Errorf("%w: it could not be renewed in time", ErrLockLost)

// keep renews the lock until ctx ends, or returns why it is lost. A timer calls lose, because a request may return late.
func (h *holder) keep(ctx context.Context, lose context.CancelCauseFunc) error {
	expiry := time.AfterFunc(time.Until(h.until), func() { lose(errNotRenewed) })
	defer expiry.Stop()
	pause := time.Until(h.until.Add(h.renewalPause() - h.validFor()))
	for nap.Sleep(ctx, pause) == nil && time.Now().Before(h.until) {
		// An attempt on a dead connection must leave time for another.
		attempt, cancel := context.WithTimeout(ctx, min(h.renewEvery(), time.Until(h.until)))
		err := h.renew(attempt)
		cancel()
		switch {
		case errors.Is(err, ErrLockLost):
			return err
		case err != nil:
			pause = conn.MinBackoff
		case !expiry.Stop():
			return errNotRenewed
		default:
			expiry.Reset(time.Until(h.until))
			pause = h.renewalPause()
		}
	}
	if !time.Now().Before(h.until) {
		return errNotRenewed
	}
	return nil
}
