package owner

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/leasecache/leasecache/lease"
	"github.com/leasecache/leasecache/shard"
)

// TagIntent is a writer's request for a fenced intent on a tag.
type TagIntent struct {
	Tag, Nonce string
	Length     time.Duration
	By         string // as in Caller
}

// BeginTag opens an intent on a tag in every shard that this node serves, and calls opened with the token of each. It first
// waits for the keeper's disk, if some of them have no note of fenced intents. The intents count only when it returns nil, as
// the tag is bumped after they are in place (lease/tag_intent.go).
//
// Errors: lease.ErrNonce; or one that wraps ErrUnavailable, and also ErrPartial if some shards have the intent. One that wraps
// ErrNotOwner means that only shards of other nodes are missing.
func (w *Owner) BeginTag(ctx context.Context, in TagIntent, opened func(shard.ID, lease.Token)) (left time.Duration, err error) {
	if err := w.keeper.Intents(); err != nil {
		return 0, unavailable("%w", err)
	}
	if err := w.noteAll(ctx); err != nil {
		return 0, err
	}
	now, left := w.checkedClock(), in.Length
	var rejected error
	mostDoubts := 0
	err = w.forEachShard(now, nil, func(s *localShard) error {
		if !s.noted.Fenced {
			return errMoving // it has just arrived
		}
		if err := w.checkTokens(s); err != nil {
			return err
		}
		token, length, err := s.table.BeginTag(now, in.Tag, in.Nonce, int64(in.Length), in.By)
		if err != nil {
			// Of the full shards, the client must learn of the one with the most doubts.
			if full, ok := errors.AsType[lease.TagsFullError](err); !ok || full.InDoubt >= mostDoubts {
				rejected, mostDoubts = err, full.InDoubt
			}
			return err
		}
		left = min(left, time.Duration(length))
		opened(s.id, token)
		return nil
	})
	w.betweenSteps()
	w.bumpTag(now, []byte(in.Tag))
	switch {
	case errors.Is(rejected, lease.ErrNonce):
		return 0, rejected
	case rejected != nil:
		return 0, unavailable("%w; %w", rejected, ErrPartial)
	}
	return left, err
}

// EndTag ends an intent on a tag in every shard that this node serves. done and the errors are as for BumpTag.
func (w *Owner) EndTag(now int64, tag, nonce string, done func(shard.ID)) error {
	return w.bumpInShards(now, []byte(tag), done, func(s *localShard) error {
		s.table.EndTag(now, tag, nonce)
		return nil
	})
}

// notesAtOnce limits the goroutines of noteAll. The notes of each round share a write to the disk.
const notesAtOnce = 1024

// noteAll records that each shard that is served here may have fenced intents.
func (w *Owner) noteAll(ctx context.Context) error {
	var missing []shard.ID
	_ = w.forEachShard(w.checkedClock(), nil, func(s *localShard) error {
		if !s.noted.Fenced {
			missing = append(missing, s.id)
		}
		return nil
	}) // the error says that other nodes own shards
	for ids := range slices.Chunk(missing, notesAtOnce) {
		errs := make([]error, len(ids))
		var notes sync.WaitGroup
		for i, id := range ids {
			notes.Go(func() {
				// A hash below the number of shards is its own shard.
				errs[i] = w.Note(ctx, uint64(id), Intent{Kind: lease.Fenced})
			})
		}
		notes.Wait()
		for _, err := range errs {
			if err != nil && !errors.Is(err, ErrNotOwner) {
				return err
			}
		}
	}
	return nil
}
