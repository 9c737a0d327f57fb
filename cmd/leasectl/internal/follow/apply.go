package follow

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"
)

// batch is what a stretch of the log invalidates.
type batch struct {
	commits  []Commit
	keys     []string
	tags     []string
	tagged   []string // the prefixes of their values
	prefixes []string
	reasons  []string // for the flush of the prefixes; without any it is not logged
	beat     *Beat    // the last heartbeat
	waits    []string // the nonces of programs that wait for it

	waitsForCatalog bool
}

// These limit the memory. When the queue is full, the server waits.
const (
	batchSize  = 128  // names from the decoder
	maxBatches = 512  // in the queue
	roundSize  = 4096 // names that are invalidated together
)

// cacheTimeout is how long a session waits for the cache, while its slot keeps the database's log.
const cacheTimeout = 30 * time.Second

func (b *batch) size() int { return len(b.commits) + len(b.keys) + len(b.tags) + len(b.waits) }

func (b *batch) flush(reason string, prefixes []string) {
	if len(prefixes) == 0 {
		return
	}
	if b.prefixes = distinct(append(b.prefixes, prefixes...)); reason != "" {
		b.reasons = distinct(append(b.reasons, reason))
	}
}

func (b *batch) merge(next batch) {
	b.commits, b.keys, b.beat = append(b.commits, next.commits...), append(b.keys, next.keys...), cmp.Or(next.beat, b.beat)
	b.tags, b.tagged = append(b.tags, next.tags...), distinct(append(b.tagged, next.tagged...))
	b.waits, b.waitsForCatalog = append(b.waits, next.waits...), b.waitsForCatalog || next.waitsForCatalog
	b.prefixes, b.reasons = distinct(append(b.prefixes, next.prefixes...)), distinct(append(b.reasons, next.reasons...))
}

// round is a batch whose invalidations are under way.
type round struct {
	batch
	names int
	done  chan struct{}
	err   error // valid once done is closed
}

// A round that waits for a lost node must not hold up the keys of the others. So the next one begins after roundPatience, within these limits.
const (
	roundPatience = 50 * time.Millisecond
	maxOpenRounds = 256
	maxOpenNames  = 4 * roundSize
)

// apply executes the batches. It never waits for more of them, but takes all that have arrived. Rounds may overlap, but are confirmed in order,
// because a heartbeat or a wait stands for all that came before it.
func (s *session) apply(ctx context.Context) error {
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var open []*round
	for names := 0; ; {
		var oldest <-chan struct{}
		if len(open) > 0 {
			oldest = open[0].done
		}
		batches := s.batches
		if len(open) == maxOpenRounds || names >= maxOpenNames || isDone(oldest) {
			batches = nil
		}
		select {
		case <-oldest:
			if err := s.confirm(ctx, open[0]); err != nil {
				return err
			}
			names -= open[0].names
			open = slices.Delete(open, 0, 1)
		case b := <-batches:
			r, err := s.beginRound(ctx, b, &running)
			if err != nil {
				return err
			}
			open, names = append(open, r), names+r.names
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func isDone(done <-chan struct{}) bool {
	select {
	case <-done:
		return true
	default:
		return false
	}
}

// beginRound does not wait for near copies, because one key must not delay the others.
func (s *session) beginRound(ctx context.Context, b batch, running *sync.WaitGroup) (*round, error) {
	for len(s.batches) > 0 && b.size() < roundSize {
		b.merge(<-s.batches)
	}
	// Without the wait: 1 The commit is logged. 2 Its key is invalidated. 3 R fills the old row. 4 The commit becomes visible.
	if err := s.stream.AwaitVisible(ctx, b.commits); err != nil {
		return nil, err
	}
	r := &round{batch: b, names: b.size(), done: make(chan struct{})}
	if len(b.keys)+len(b.tags)+len(b.prefixes) == 0 {
		close(r.done)
		return r, nil
	}
	running.Go(func() {
		defer close(r.done)
		r.err = s.invalidate(s.copies.Context(ctx), &r.batch)
	})
	select {
	case <-r.done:
	case <-time.After(roundPatience):
	}
	return r, nil
}

// confirm takes a round that has ended, after all earlier ones.
func (s *session) confirm(ctx context.Context, r *round) error {
	if r.err != nil {
		return fmt.Errorf("the cache has not confirmed an invalidation: %w", r.err)
	}
	if r.beat != nil {
		r.beat.LagMS = time.Since(r.beat.sent).Milliseconds()
		s.beats.acknowledged(r.beat, s.copies.End())
	}
	if r.beat != nil && len(r.beat.flushes.keys) > 0 { // the announcement: no query is cached until the next heartbeat
		s.hurryHeart()
	}
	return s.queueWaits(ctx, r.waits, r.waitsForCatalog)
}

func (s *session) invalidate(ctx context.Context, b *batch) error {
	ctx, cancel := context.WithTimeout(ctx, cacheTimeout)
	defer cancel()
	if b.tags = distinct(b.tags); len(b.tags) > maxTags {
		b.tags = nil
		b.flush("", b.tagged)
	}
	var others sync.WaitGroup // flushes and tags need every node, and the keys must not wait for that
	var flushErr, tagErr error
	if len(b.prefixes)+len(b.tags) > 0 {
		others.Go(func() { flushErr = each(ctx, b.prefixes, s.cache.FlushPrefix) })
		others.Go(func() { tagErr = each(ctx, b.tags, s.cache.InvalidateTag) })
	}
	err := s.cache.Invalidate(ctx, distinct(b.keys)...)
	others.Wait()
	if err = cmp.Or(flushErr, err, tagErr); err != nil {
		return err
	}
	for _, reason := range b.reasons {
		s.Log.Info("flushed", "reason", reason, "prefixes", strings.Join(b.prefixes, " "))
	}
	return nil
}

// maxTags is how many different tags a round invalidates. Each visits every shard, so beyond it a flush keeps the follower up to date.
const maxTags = 1024

// each sends a request for each name, some at a time. Those that wait for a lost node have reached the others, and the next ones must too.
func each(ctx context.Context, names []string, request func(context.Context, string) error) error {
	if len(names) == 1 {
		return request(ctx, names[0])
	}
	var requests sync.WaitGroup
	errs, slots := make([]error, len(names)), make(chan struct{}, 32)
	for i, name := range names {
		slots <- struct{}{}
		free := sync.OnceFunc(func() { <-slots })
		requests.Go(func() {
			defer free()
			defer time.AfterFunc(4*roundPatience, free).Stop()
			errs[i] = request(ctx, name)
		})
	}
	requests.Wait()
	return cmp.Or(errs...)
}
