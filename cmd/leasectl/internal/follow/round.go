package follow

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"sync"
	"time"
)

// cacheTimeout is how long a session waits for the cache, while its slot keeps the database's log.
const cacheTimeout = 30 * time.Second

// round is a batch whose invalidations are under way.
type round struct {
	batch
	names int
	began time.Time
	done  chan struct{}
	err   error // valid once done is closed
}

// beginRound sends the invalidations of a batch in the background. It does not wait for the lease of a silent holder, because one key
// must not delay the others.
func (s *session) beginRound(ctx context.Context, b batch, running *sync.WaitGroup) *round {
	r := &round{batch: b, names: b.size(), began: time.Now(), done: make(chan struct{})}
	if len(b.keys)+len(b.tags)+len(b.prefixes) == 0 {
		close(r.done)
		return r
	}
	running.Go(func() {
		defer close(r.done)
		r.err = s.invalidate(s.copies.Context(ctx), &r.batch)
	})
	return r
}

// confirm acknowledges a round that has ended, after all earlier ones, and passes its waits on.
func (s *session) confirm(ctx context.Context, r *round) error {
	if r.err != nil {
		return fmt.Errorf("the cache has not confirmed an invalidation: %w", r.err)
	}
	if r.beat != nil {
		r.beat.LagMS = time.Since(r.beat.sent).Milliseconds()
		s.beats.acknowledged(r.beat, s.copies.End())
	}
	if r.beat != nil && (r.beat.newSchema || len(r.beat.flushes.keys) > 0) { // no new query is cached until the next heartbeat
		s.hurryHeart()
	}
	return s.queueWaits(ctx, r.waits, r.waitsForCatalog)
}

func (s *session) invalidate(ctx context.Context, b *batch) error {
	ctx, cancel := context.WithTimeout(ctx, cacheTimeout)
	defer cancel()
	b.tags = distinct(b.tags)
	if len(b.tags) > maxTags {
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
