package owner

import (
	"context"
	"errors"
	"time"

	"github.com/leasecache/leasecache/internal/nap"
	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/shard"
)

const (
	// refillAt is the number of tokens left in an epoch at which the next epoch is
	// requested. It lasts for the seconds that a slow disk may take.
	refillAt = 1 << 24
	// minTokens is the number of tokens below which commands are rejected. One command may
	// use a token for each waiting reader.
	minTokens = 1 << 20

	raiseTimeout = 10 * time.Second
)

// reServedEpochs are left for restarts, each of which uses one. A node without a free epoch
// cannot start, so clients must not be able to use them up.
const reServedEpochs = 1 << 16

// MaxLift limits how many epochs above the current one a reported fence may be.
const MaxLift = 4096

// ErrFuture means that a reported fence is too far above the shard's epoch to be of this
// cluster. Nothing was done.
var ErrFuture = errors.New("token is of an epoch too far above the current one: no token of this cluster can be so large; " +
	"look whether the fence row is of this cluster and who has changed it")

// Fence records that a client has fenced the source at token for the key's shard. It ends
// the doubts below the token. If the token is above the shard's next one, it first raises
// the epoch above the token, which waits for the disk; see NeedsRaise. The next token itself
// needs no new epoch: recoverers fence an expired intent at its token plus one, and a later
// writer that gets this token passes the fence.
//
// Errors: ErrFuture, or one that wraps ErrUnavailable.
func (w *Owner) Fence(ctx context.Context, hash uint64, token lease.Token) error {
	for range 1000 {
		now := w.checkedClock()
		s, err := w.lock(now, hash)
		if err != nil {
			return err
		}
		last := s.table.Last()
		if token <= last+1 {
			if s.table.Fence(now, token) {
				w.keeper.Fenced(s.id, uint64(token))
			}
			w.unlock(s)
			return nil
		}
		w.unlock(s)
		if token.Epoch() > last.Epoch()+MaxLift || shard.Epoch(token.Epoch()) >= shard.MaxEpoch-reServedEpochs {
			return ErrFuture
		}
		if err := w.raise(ctx, s, shard.Epoch(token.Epoch()+1)); err != nil {
			return err
		}
	}
	return unavailable("the shard's epoch does not settle")
}

// NeedsRaise reports whether Fence would have to wait for the disk for this token.
func (w *Owner) NeedsRaise(hash uint64, token lease.Token) bool {
	s, err := w.lock(w.clock(), hash)
	if err != nil {
		return false
	}
	defer s.bucket.mu.Unlock()
	return token > s.table.Last()+1
}

// raise moves the shard to an epoch that is at least atLeast and above its own, without a
// change of owner. The keeper stores the epoch before the table grants tokens of it. In
// between the table grants tokens of the old epoch, which are smaller.
func (w *Owner) raise(ctx context.Context, s *localShard, atLeast shard.Epoch) error {
	s.bucket.mu.Lock()
	from, busy, open := shard.Epoch(s.tokens.Epoch()), s.raising, s.open
	s.raising = true
	s.bucket.mu.Unlock()
	if busy {
		// The raise in progress may be enough; the caller checks again.
		return waitForRaise(ctx)
	}
	var err error = ErrNotOwner
	if open {
		_, err = w.keeper.Raise(ctx, s.id, from, atLeast)
		if w.adopt(s, from) {
			err = nil
		}
	}
	s.bucket.mu.Lock()
	s.raising = false
	s.bucket.mu.Unlock()
	if err != nil {
		return unavailable("the shard's epoch could not be raised: %w", err)
	}
	return nil
}

// adopt raises the table to the newest epoch that the keeper has raised from to, and reports
// whether the table was behind. It may be behind for a long time:
//
//	1 A raise waits for a slow disk. 2 Its caller's time is over: it returns an error.
//	3 The keeper still stores the epoch.
//	4 Every note and raise for the table's epoch is stale from now on.
func (w *Owner) adopt(s *localShard, from shard.Epoch) bool {
	return w.raiseTo(s, from, w.keeper.Raised(s.id, from))
}

// raiseTo raises a shard's tokens to the epoch to, and reports whether they were below it. It does nothing if the shard was closed
// and opened again since the epoch from, because the new epoch belongs to the former tenure.
func (w *Owner) raiseTo(s *localShard, from, to shard.Epoch) bool {
	now := w.clock()
	s.bucket.mu.Lock()
	defer s.bucket.mu.Unlock()
	if s.bucket.mu.stopped || !s.open && !s.moving || from < s.tenure || uint32(to) <= s.tokens.Epoch() {
		return false
	}
	s.table.Raise(now, uint32(to))
	s.open, s.moving = true, false
	w.updateVouching(s)
	s.store.copy = nil // a move belongs to its epoch
	w.wake(s.bucket, s.table.NextDue())
	return true
}

func waitForRaise(ctx context.Context) error {
	if nap.Sleep(ctx, 5*time.Millisecond) != nil {
		return unavailable("the shard's epoch could not be raised: %w", context.Cause(ctx))
	}
	return nil
}

// checkTokens returns an error if the epoch has too few tokens for a command. Before that happens,
// it requests the next epoch, unless a request is in progress. The bucket is locked.
func (w *Owner) checkTokens(s *localShard) error {
	if s.tokens.Left() >= w.refillAt {
		return nil
	}
	if !s.raising {
		go func() {
			ctx, cancel := context.WithTimeout(context.Background(), raiseTimeout)
			defer cancel()
			// On an error the shard continues with its tokens, and the next command retries.
			_ = w.raise(ctx, s, 0)
		}()
	}
	if s.tokens.Left() < minTokens {
		return unavailable("the shard waits for its next epoch")
	}
	return nil
}
