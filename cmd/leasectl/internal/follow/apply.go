package follow

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
)

// batch is what a stretch of the log invalidates.
type batch struct {
	xids     []uint32 // of its transactions
	keys     []string
	tags     []string
	tagged   []string // the prefixes of their values
	prefixes []string
	reason   string   // for the flush of the prefixes; empty if it is not logged
	beat     *beat    // the last heartbeat
	waits    []string // the nonces of programs that wait for it
}

// These limit the memory. When the queue is full, the server waits.
const (
	batchSize  = 128  // names from the decoder
	maxBatches = 512  // in the queue
	roundSize  = 4096 // names that are invalidated together
)

// cacheTimeout is how long a session waits for the cache, while its slot keeps the database's log.
const cacheTimeout = 30 * time.Second

func (b *batch) size() int { return len(b.xids) + len(b.keys) + len(b.tags) + len(b.waits) }

func (b *batch) flush(reason string, prefixes []string) {
	if len(prefixes) > 0 {
		b.prefixes, b.reason = distinct(append(b.prefixes, prefixes...)), cmp.Or(b.reason, reason)
	}
}

func (b *batch) merge(next batch) {
	b.xids, b.keys, b.beat = append(b.xids, next.xids...), append(b.keys, next.keys...), cmp.Or(next.beat, b.beat)
	b.tags, b.tagged = append(b.tags, next.tags...), distinct(append(b.tagged, next.tagged...))
	b.waits = append(b.waits, next.waits...)
	b.flush(next.reason, next.prefixes)
}

// apply executes the batches in order. It never waits for more of them, but takes all that have arrived.
func (s *session) apply(ctx context.Context, conn *pgx.Conn) error {
	var seen *snapshot
	for {
		var b batch
		select {
		case b = <-s.batches:
		case <-ctx.Done():
			return ctx.Err()
		}
		for len(s.batches) > 0 && b.size() < roundSize {
			b.merge(<-s.batches)
		}
		// Without the wait: 1 The commit is logged. 2 Its key is invalidated. 3 R fills the old row. 4 The commit becomes visible.
		if seen == nil || !seen.showsAll(b.xids) {
			var err error
			if seen, err = awaitSnapshot(ctx, conn, func(s *snapshot) bool { return s.showsAll(b.xids) }); err != nil {
				return err
			}
		}
		if err := s.execute(ctx, &b); err != nil {
			return err
		}
		if err := s.queueWaits(ctx, conn, b.waits); err != nil {
			return err
		}
		if b.beat != nil {
			seen = nil // ids wrap around, so a snapshot must not get old
		}
	}
}

// execute takes a batch whose transactions are visible. It does not wait for near copies, because one key must not delay the others.
func (s *session) execute(ctx context.Context, b *batch) error {
	if err := s.invalidate(s.copies.Context(ctx), b); err != nil {
		return fmt.Errorf("the cache has not confirmed an invalidation: %w", err)
	}
	if b.beat != nil {
		b.beat.LagMS = time.Since(b.beat.sent).Milliseconds()
		s.beats.acknowledged(b.beat, s.copies.End())
	}
	if b.beat != nil && len(b.beat.flushes.keys) > 0 { // the announcement: no query is cached until the next heartbeat
		s.hurryHeart()
	}
	return nil
}

func (s *session) invalidate(ctx context.Context, b *batch) error {
	ctx, cancel := context.WithTimeout(ctx, cacheTimeout)
	defer cancel()
	if b.tags = distinct(b.tags); len(b.tags) > maxTags {
		b.tags = nil
		b.flush("", b.tagged)
	}
	if err := each(ctx, b.prefixes, s.cache.FlushPrefix); err != nil {
		return err
	}
	if b.reason != "" {
		s.Log.Info("flushed", "reason", b.reason, "prefixes", strings.Join(b.prefixes, " "))
	}
	if err := s.cache.Invalidate(ctx, distinct(b.keys)...); err != nil {
		return err
	}
	return each(ctx, b.tags, s.cache.InvalidateTag)
}

// maxTags is how many different tags a round invalidates. Each visits every shard, so beyond it a flush keeps the follower up to date.
const maxTags = 1024

// each sends a request for each name, some at a time.
func each(ctx context.Context, names []string, request func(context.Context, string) error) error {
	for some := range slices.Chunk(names, 32) {
		var requests sync.WaitGroup
		errs := make([]error, len(some))
		for i, name := range some {
			requests.Go(func() { errs[i] = request(ctx, name) })
		}
		requests.Wait()
		if err := cmp.Or(errs...); err != nil {
			return err
		}
	}
	return nil
}

// snapshot says which transactions had ended at one time.
type snapshot struct {
	xmin, xmax int64
	running    []int64
}

// showsAll takes ids as the log has them, without their upper half.
func (s *snapshot) showsAll(xids []uint32) bool {
	return !slices.ContainsFunc(xids, func(low uint32) bool {
		xid := s.xmax + int64(int32(low-uint32(s.xmax)))
		return xid >= s.xmax || slices.Contains(s.running, xid)
	})
}

func awaitSnapshot(ctx context.Context, conn *pgx.Conn, good func(*snapshot) bool) (*snapshot, error) {
	const query = `SELECT pg_snapshot_xmin(s)::text::bigint, pg_snapshot_xmax(s)::text::bigint, ARRAY(SELECT pg_snapshot_xip(s)::text::bigint)
		FROM pg_current_snapshot() s`
	for began := time.Now(); ; {
		var s snapshot
		limited, cancel := context.WithTimeout(ctx, queryTimeout)
		err := conn.QueryRow(limited, query).Scan(&s.xmin, &s.xmax, &s.running)
		if cancel(); err != nil || good(&s) {
			return &s, err
		}
		if err := sleep(ctx, min(time.Since(began)/4, 100*time.Millisecond)); err != nil {
			return nil, err
		}
	}
}
