package owner

import (
	"context"
	"errors"
	"time"

	"github.com/leasecache/leasecache/internal/nap"
	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/protocol"
	"github.com/leasecache/leasecache/shard"
)

// ErrNotNoted means that no note of this tenure covers such intents yet. The caller
// must call Note and repeat the request. Nothing was done.
var ErrNotNoted = errors.New("no durable note covers this intent")

// Intent is a writer's request for a write intent.
type Intent struct {
	Kind   lease.IntentKind
	Length time.Duration
	Nonce  []byte

	Retries bool // the writer repeats a refused request; see crowds
}

// crowds reports whether a writer that does not queue its updates would add too many intents to one key:
//
//	1 A thousand writers of one row get intents. 2 Most expire while they wait for the row. 3 Those writes fail for good.
//
// A writer that does not retry fails after a refusal too, so it is let in while the others are quick.
func (in *Intent) crowds(table *lease.Table, now int64, key []byte) bool {
	if len(in.Nonce) > 0 && in.Nonce[0] == shard.QueuedNonce {
		return false
	}
	full, slow := table.Crowd(now, key, in.Nonce, shard.QueuedNonce)
	return full && (in.Retries || slow)
}

func (in *Intent) note() shard.Note {
	if in.Kind == lease.Bounded {
		return shard.Note{Bounded: in.Length}
	}
	return shard.Note{Fenced: true}
}

func covers(have, want shard.Note) bool {
	return (have.Fenced || !want.Fenced) && have.Bounded >= want.Bounded
}

// Begin opens a write intent on a key, if the keeper has a note for the shard. Every intent
// checks the note, under the lock under which it is added, not only the first of the tenure:
//
//	1 Writer W1 requests the shard's first intent; the note is on its way to the disk.
//	2 W2 requests one too. If it were accepted now, and the node died before the note was
//	  written, the next epoch would not know that W2 may still commit.
//
// Errors: ErrNotNoted, lease.ErrNonce, or one that wraps ErrUnavailable.
func (w *Caller) Begin(now int64, hash uint64, key []byte, in Intent) (lease.Token, time.Duration, error) {
	if err := w.keeper.Intents(); err != nil {
		return 0, 0, unavailable("%w", err)
	}
	s, err := w.lockToRemove(false, now, hash, key)
	if err != nil {
		return 0, 0, err
	}
	defer w.unlock(s)
	if !covers(s.noted, in.note()) {
		return 0, 0, ErrNotNoted
	}
	if in.crowds(s.table, now, key) {
		return 0, 0, unavailable("%w", lease.ErrFull)
	}
	token, length, err := s.table.Begin(now, hash, key, in.Kind, int64(in.Length), in.Nonce, w.By)
	if errors.Is(err, lease.ErrFull) {
		own, shared := s.table.IntentRoom()
		err = unavailable("%w %v", err, protocol.IntentRoom{Own: own, Shared: shared, Most: lease.MaxBorrowed})
	}
	return token, time.Duration(length), err
}

// Note records with the keeper that the key's shard may have such intents. It waits for the
// disk. A note that fails leaves nothing behind. Errors wrap ErrUnavailable.
//
// A note counts only for the tenure in which it was requested. If it
// counted for the tenure in which it is completed:
//
//	1 W1 requests a note in epoch 5; the keeper records it; W1's thread sleeps. 2 The session
//	  expires; the shard opens again in epoch 7, in doubt of 5, and without notes.
//	3 W1's thread marks the shard as noted. 4 W2 begins an intent without a note.
//	5 The node dies, after the doubt was fenced: epoch 8 is open, and W2 commits.
func (w *Owner) Note(ctx context.Context, hash uint64, in Intent) error {
	const tries = 100
	for range tries {
		s, err := w.lock(w.checkedClock(), hash)
		if err != nil {
			return err
		}
		epoch, tenure, noted := shard.Epoch(s.tokens.Epoch()), s.tenure, s.noted
		w.unlock(s)
		if covers(noted, in.note()) {
			return nil
		}
		err = w.keeper.Note(ctx, s.id, epoch, in.note())
		if errors.Is(err, shard.ErrStale) {
			// The epoch was raised. The new one is durable, and adopt puts it into the table.
			// Or the shard has another owner, and a call to Close will follow.
			if !w.adopt(s, epoch) {
				if nap.Sleep(ctx, 5*time.Millisecond) != nil {
					return unavailable("the intent could not be noted: %w", context.Cause(ctx))
				}
			}
			continue
		}
		if err != nil {
			return unavailable("the intent could not be noted: %w", err)
		}
		s.bucket.mu.Lock()
		if s.open && s.tenure == tenure {
			// Notes stay valid when the epoch is raised, so a raise in between does not matter.
			s.noted.Fenced = s.noted.Fenced || in.note().Fenced
			s.noted.Bounded = max(s.noted.Bounded, in.note().Bounded)
		}
		s.bucket.mu.Unlock()
		return nil
	}
	return unavailable("the intent could not be noted: the shard's epoch does not settle")
}
